import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type FileLock, lockFile } from './file-lock.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'file-lock-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

/** How releases up to 0.11.0 lock a store, which one of their processes may still have open. */
function lockWithSqlite(path: string): FileLock | undefined {
  const database = new DatabaseSync(path, { timeout: 0 });
  try {
    database.exec('BEGIN EXCLUSIVE');
    return { release: () => database.close() };
  } catch (error) {
    database.close();
    expect(error).toMatchObject({ message: 'database is locked' });
    return undefined;
  }
}

describe('a locked file', () => {
  it.each([
    ['this release twice', lockFile, lockFile],
    ['an earlier release, then this one', lockWithSqlite, lockFile],
    ['this release, then an earlier one', lockFile, lockWithSqlite],
  ])('is had by one at a time: %s', (_, first, second) => {
    const path = join(directory, 'owner.lock');
    const held = first(path);
    expect(held).toBeDefined();
    expect(second(path)).toBeUndefined();
    held?.release();
    const next = second(path);
    expect(next).toBeDefined();
    next?.release();
  });
});
