// @module-tag ci

import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { onSmallDisk, SMALL_DISK_BYTES } from '../support/disks/small-disk.ts';
import { requireSystemPackage } from '../support/system-packages.ts';

const MODULE = pathToFileURL(join(import.meta.dirname, '../../packages/server/src/adapters/backup/open-target.ts'));

let parent: string;
let directory: string;
beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), 'meridian-backups-'));
  directory = join(parent, 'backups');
});
afterEach(() => {
  rmSync(parent, { recursive: true });
});

/** Runs a script in a process of its own, with the function `write(name, bytes)`. Returns the lines that it prints. */
async function run(script: string, under: readonly string[]): Promise<readonly string[]> {
  const start = `
    import { readdirSync } from 'node:fs';
    import { openBackupTarget } from ${JSON.stringify(MODULE.href)};
    const folder = ${JSON.stringify(directory)};
    const target = await openBackupTarget(folder);
    const write = (name, bytes) => target.write(name, new Uint8Array(bytes)).then(() => 'written', String);`;
  const [program, ...args] = [...under, process.execPath, '--input-type=module', '--eval', start + script];
  const { stdout } = await promisify(execFile)(program, args);
  return stdout.trim().split('\n');
}

it('leaves nothing behind on a full disk, and works again with room', async () => {
  directory = parent;
  const script = `
    console.log(await write('a', 4 * 1024 * 1024));
    console.log(readdirSync(folder + '/.partial').length);
    console.log(await write('a', 1_000));`;
  expect(await run(script, onSmallDisk(directory, SMALL_DISK_BYTES - 1024 * 1024))).toEqual([
    `BackupTargetError: Cannot use the backup directory ${directory}: its disk is full.`,
    '0',
    'written',
  ]);
});

it('says that permissions are missing', async () => {
  mkdirSync(directory, { mode: 0o555 });
  // File permissions do not apply to root with these capabilities.
  const asUser = process.getuid?.() === 0 ? ['setpriv', '--bounding-set=-dac_override,-dac_read_search'] : ['env'];
  const message = `BackupTargetError: Cannot use the backup directory ${directory}: permission denied; give the user that runs Meridian access to it.`;
  expect(await run(`console.log(await write('a', 1_000));`, asUser)).toEqual([message]);
});

it('syncs an object before it gets its name, then all directories above it', async () => {
  requireSystemPackage('strace');
  const log = join(parent, 'log');
  const trace = ['strace', '-f', '-y', '-qq', '-s', '1000', '-o', log, '-e', 'trace=fsync,rename'];
  expect(await run(`console.log(await write('a/b/c', 1_000));`, trace)).toEqual(['written']);
  const calls = readFileSync(log, 'utf8')
    .replaceAll(/\.partial\/[\w-]+/g, '.partial/x')
    .matchAll(/(fsync\(\d+<|rename\(")([^">]+)(?:", "([^"]+))?/g);
  expect(
    [...calls]
      .filter(([, , path]) => path?.startsWith(parent))
      .map(([, call, path, to]) => [call?.slice(0, 5), path, ...(to ? [to] : [])]),
  ).toEqual([
    ['fsync', directory],
    ['fsync', parent],
    ['fsync', join(directory, '.partial/x')],
    ['renam', join(directory, '.partial/x'), join(directory, 'a/b/c')],
    ['fsync', join(directory, 'a/b')],
    ['fsync', join(directory, 'a')],
    ['fsync', directory],
  ]);
});
