// File system helpers for a store's directory: creation, syncing, and file creation times.

import { constants, existsSync } from 'node:fs';
import { access, mkdir, open, stat, utimes } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { StoreOpenError } from '../../../ports/store.ts';

/**
 * Creates the directory of a store, and any missing parents. Returns the topmost directory that it created, or `undefined` if all existed.
 * @throws StoreOpenError NOT_A_DIRECTORY, NO_SPACE, NOT_WRITABLE
 */
export async function makeDirectory(path: string): Promise<string | undefined> {
  try {
    const topmostCreated = await makeWithParents(path);
    if (!(await stat(path)).isDirectory()) throw Object.assign(new Error('not a directory'), { code: 'ENOTDIR' });
    await access(path, constants.R_OK | constants.W_OK | constants.X_OK);
    return topmostCreated;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOTDIR' || code === 'EEXIST') {
      throw new StoreOpenError(
        'NOT_A_DIRECTORY',
        `${path} is not a directory, so it cannot hold a store: remove that file, or choose another path`,
        error,
      );
    }
    if (code === 'ENOSPC')
      throw new StoreOpenError(
        'NO_SPACE',
        `the disk of ${path} is full: free some space, and start the node again`,
        error,
      );
    const advice =
      code === 'EROFS'
        ? ': choose a directory on a writable disk (in a container, under /var/lib/meridian)'
        : ': check its owner and permissions';
    const problem = `the directory ${path} cannot be read and written (${code})${advice}`;
    throw new StoreOpenError('NOT_WRITABLE', problem, error);
  }
}

/**
 * Creates a directory and its parents one by one. Node's recursive `mkdir` loops forever where no
 * directory can be created, such as under `/proc`.
 */
async function makeWithParents(path: string): Promise<string | undefined> {
  if (await make(path, 'ENOENT')) return path;
  if (await pathExists(path)) return undefined;
  const topmostCreated = await makeWithParents(dirname(path));
  return (await make(path)) ? (topmostCreated ?? path) : topmostCreated;
}

/**
 * Creates one directory. Returns `false` instead of throwing if the path exists, or if the error has the code
 * `ignoredCode`.
 */
async function make(path: string, ignoredCode?: string): Promise<boolean> {
  try {
    await mkdir(path);
    return true;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST' || code === ignoredCode) return false;
    throw error;
  }
}

async function pathExists(path: string): Promise<boolean> {
  try {
    await stat(path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}

/**
 * Makes new files and directories durable, because a synced file can still vanish in a crash if its directory was not synced. It syncs
 * `path` and each directory above it, up to the parent of `topmostMade`.
 */
export async function syncDirectories(path: string, topmostMade: string): Promise<void> {
  const last = dirname(resolve(topmostMade));
  for (let directory = resolve(path); ; directory = dirname(directory)) {
    const handle = await open(directory, 'r');
    try {
      await handle.sync();
    } finally {
      await handle.close();
    }
    if (directory === last || directory === dirname(directory)) return;
  }
}

/** Returns the path `name` if nothing exists there, and otherwise the first free one of `name-2`, `name-3` and so on. */
export function findUnusedPath(name: string): string {
  let candidate = name;
  for (let count = 2; existsSync(candidate); count++) candidate = `${name}-${count}`;
  return candidate;
}

/** A delay longer than the resolution of file timestamps, which is a few milliseconds. */
const TIMESTAMP_STEP_MS = 20;

/**
 * Makes a new file's change time differ from its creation time, by touching it after a short delay. Some file systems report the change
 * time as the creation time, so `readCreationTime` trusts a creation time only if the two differ.
 */
export async function touchAfterCreation(file: string): Promise<void> {
  await sleep(TIMESTAMP_STEP_MS);
  const now = new Date();
  await utimes(file, now, now);
}

/**
 * Returns a file's creation time, which distinguishes the file from any copy, because no program can set that time.
 * Returns `undefined` if the file system does not record it, and reports 0 or the change time instead.
 */
export async function readCreationTime(file: string): Promise<string | undefined> {
  const { birthtimeNs, ctimeNs } = await stat(file, { bigint: true });
  return birthtimeNs === 0n || birthtimeNs === ctimeNs ? undefined : String(birthtimeNs);
}
