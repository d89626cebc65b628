import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { tableFileName } from '../sstable/table-file.ts';
import { TableMonitor } from './table-monitor.ts';

// The file is no valid table. So the monitor reports it after a compaction has deleted it if, and only if, it has kept the file open.
it.each([
  { roomFirst: true, roomLater: true, isHeld: true },
  { roomFirst: false, roomLater: true, isHeld: true },
  { roomFirst: true, roomLater: false, isHeld: false },
  { roomFirst: false, roomLater: false, isHeld: false },
])('keeps a table open only while the disk has room to spare: %j', async ({ roomFirst, roomLater, isHeld }) => {
  const directory = temporaryDirectory();
  const path = join(directory, tableFileName(7));
  await writeFile(path, Buffer.alloc(100));
  let hasRoom = roomFirst;
  let sizes = new Map([[7, 100]]);
  const monitor = new TableMonitor(directory, { hasRoomFor: () => hasRoom }, { againAfterMs: 3_600_000 });
  monitor.start({ listTables: () => sizes, onCorruption: () => {}, onError: () => {} });
  await monitor.verifyReplacedTables();

  hasRoom = roomLater;
  await monitor.verifyReplacedTables();
  sizes = new Map();
  await rm(path);
  await monitor.close(false);
  expect(monitor.corruptFiles.map(({ name }) => name)).toEqual(isHeld ? [tableFileName(7)] : []);
});

it('expects a table in the page cache for a minute if the start has read it, and also one that is too new to be listed', async () => {
  const directory = temporaryDirectory();
  const numbers = [7, 8];
  for (const number of numbers) await writeFile(join(directory, tableFileName(number)), Buffer.alloc(100));
  const monitor = new TableMonitor(directory, { hasRoomFor: () => false }, { startBytes: 100 });
  await monitor.checkAtStart(new Map(numbers.map((number) => [number, 100])), () => false);
  const freshAfter = (ms: number) =>
    numbers.filter((number) => monitor.isLikelyInPageCache(number, performance.now() + ms));
  expect([freshAfter(0), freshAfter(60_000)]).toEqual([[8], []]);
  expect(monitor.isLikelyInPageCache(9, performance.now())).toBe(true);
});

it('verifies the tables that the start has left out, but not in the first minute', async () => {
  const directory = temporaryDirectory();
  await writeFile(join(directory, tableFileName(7)), Buffer.alloc(100));
  const now = vi.spyOn(performance, 'now').mockReturnValue(1_000);
  const monitor = new TableMonitor(directory, { hasRoomFor: () => false }, { startBytes: 0, listEveryMs: 1 });
  onTestFinished(() => monitor.close(false).finally(() => now.mockRestore()));
  const listTables = vi.fn(() => new Map([[7, 100]]));
  await monitor.checkAtStart(listTables(), () => false);
  monitor.start({ listTables, onCorruption: () => {}, onError: () => {} });
  now.mockReturnValue(60_000);
  await expect.poll(() => listTables.mock.calls.length, { interval: 5 }).toBeGreaterThan(20);
  expect(monitor.corruptFiles).toEqual([]);
  now.mockReturnValue(61_000);
  await expect.poll(() => monitor.corruptFiles, { interval: 5 }).toEqual([{ name: tableFileName(7) }]);
});
