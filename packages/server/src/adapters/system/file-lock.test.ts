import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { lockBytes, lockFile } from './file-lock.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'file-lock-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

describe('a locked file', () => {
  it.each([
    ['SQLite', lockFile, lockFile],
    ['bytes', lockBytes, lockBytes],
    ['SQLite, then bytes', lockFile, lockBytes],
    ['bytes, then SQLite', lockBytes, lockFile],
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
