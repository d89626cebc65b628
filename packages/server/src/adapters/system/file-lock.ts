// An exclusive, cross-process lock on a file.

import { closeSync, openSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { DatabaseSync } from 'node:sqlite';

/** The bytes that SQLite locks for `BEGIN EXCLUSIVE` (https://www.sqlite.org/lockingv3.html). */
const SQLITE_BYTES = { from: 0x4000_0000, count: 512 };
const SQLITE_BUSY = 5;

/** The part of `fs-native-extensions` that is used here. */
interface ByteLocks {
  tryLock(file: number, from?: number, count?: number): boolean;
}

export interface FileLock {
  release(): void;
}

/**
 * Locks a file for this process. Returns `undefined` if another process has locked it. The operating system releases
 * the lock when the process ends, even if it crashes.
 * @throws the system's error if the file cannot be opened or locked
 */
export function lockFile(path: string): FileLock | undefined {
  // Node has SQLite since version 22. For older versions, `lockBytes` locks the same bytes, so the two methods exclude each other.
  const sqlite = process.getBuiltinModule?.('node:sqlite');
  return sqlite ? lockWithSqlite(new sqlite.DatabaseSync(path, { timeout: 0 })) : lockBytes(path);
}

function lockWithSqlite(database: DatabaseSync): FileLock | undefined {
  try {
    database.exec('BEGIN EXCLUSIVE');
    return { release: () => database.close() };
  } catch (error) {
    database.close();
    if ((error as { readonly errcode?: number }).errcode === SQLITE_BUSY) return undefined;
    throw error;
  }
}

export function lockBytes(path: string): FileLock | undefined {
  const require = createRequire(import.meta.url);
  const locks = require('fs-native-extensions') as ByteLocks;
  const file = openSync(path, 'a+');
  // macOS can only lock whole files.
  const isLocked =
    process.platform === 'darwin' ? locks.tryLock(file) : locks.tryLock(file, SQLITE_BYTES.from, SQLITE_BYTES.count);
  if (isLocked) return { release: () => closeSync(file) };
  closeSync(file);
  return undefined;
}
