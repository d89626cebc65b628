import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** Every entry below a directory, with a hash of each file's bytes. */
export function contentsOf(directory: string): Readonly<Record<string, string>> {
  const hashOf = (path: string) =>
    statSync(path).isFile() ? createHash('sha1').update(readFileSync(path)).digest('hex') : 'directory';
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return Object.fromEntries(names.map((name) => [name, hashOf(join(directory, name))]));
}
