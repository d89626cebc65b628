import { type FileHandle, mkdtempDisposable, open, readdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { requireLinux } from '../../../../../test/support/requirements.ts';
import { measureDiskSyncMs, openFileStats } from './machine-stats.ts';

it('tells how many files are open, and how many may be', async () => {
  requireLinux('the figures of open files');
  const { openFiles, openFilesMax } = await openFileStats();
  expect(openFiles).toBeGreaterThan(2);
  expect(openFilesMax).toBeGreaterThan(Number(openFiles));
});

it('tells the median time of some syncs, and leaves no file', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'meridian-sync-'));
  await using anyFile = await open(import.meta.filename);
  const syncsMs = [9, 1, 400, 3, 2];
  let nowMs = 0;
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  vi.spyOn(Object.getPrototypeOf(anyFile) as FileHandle, 'datasync').mockImplementation(async () => {
    await nextTurn();
    nowMs += syncsMs.pop() ?? 0;
  });
  expect(await measureDiskSyncMs(directory.path)).toBe(3);
  expect(await readdir(directory.path)).toEqual([]);
  expect(await measureDiskSyncMs(join(directory.path, 'missing'))).toBeNull();
});
