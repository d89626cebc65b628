import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const CACHE = fileURLToPath(new URL('../../../node_modules/.cache/postgres/', import.meta.url));
const execute = promisify(execFile);

/**
 * Fills the data directory of a new server with a copy of an earlier one, because `initdb` takes several times the CPU
 * time of a copy. `make` creates the data if there is none, and must have stopped the server.
 */
export async function copyTemplate(name: string, directory: string, make: () => Promise<void>): Promise<void> {
  const template = join(CACHE, name);
  if (existsSync(template)) return copy(template, directory);
  await make();
  const partial = `${template}.${process.pid}-${Date.now()}`;
  await mkdir(CACHE, { recursive: true });
  await copy(directory, partial);
  // Another process may have made the same template first.
  await rename(partial, template).catch(() => rm(partial, { recursive: true, force: true }));
}

/** Keeps the owner: if the tests run as root, the server runs as another user. */
async function copy(from: string, to: string): Promise<void> {
  await execute('cp', ['-a', from, to]);
}
