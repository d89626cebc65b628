import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { tableName } from '../sstable/table-file.ts';
import { TableMonitor } from './table-monitor.ts';

// The file is no valid table. So the monitor reports it after a compaction has deleted it if, and only if, it has kept the file open.
it.each([
  { roomFirst: true, roomLater: true, isHeld: true },
  { roomFirst: false, roomLater: true, isHeld: true },
  { roomFirst: true, roomLater: false, isHeld: false },
  { roomFirst: false, roomLater: false, isHeld: false },
])('keeps a table open only while the disk has room to spare: %j', async ({ roomFirst, roomLater, isHeld }) => {
  const directory = temporaryDirectory();
  const path = join(directory, tableName(7));
  await writeFile(path, Buffer.alloc(100));
  let hasRoom = roomFirst;
  let sizes = new Map([[7, 100]]);
  const monitor = new TableMonitor(directory, { hasRoomFor: () => hasRoom }, { againAfterMs: 3_600_000 });
  monitor.start({ tables: () => sizes, onCorruption: () => {}, onError: () => {} });
  await monitor.checkReplaced();

  hasRoom = roomLater;
  await monitor.checkReplaced();
  sizes = new Map();
  await rm(path);
  await monitor.close(false);
  expect(monitor.found.map(({ name }) => name)).toEqual(isHeld ? [tableName(7)] : []);
});

it('expects a table in the page cache for a minute if the start has read it, and also one that is too new to be listed', async () => {
  const directory = temporaryDirectory();
  const numbers = [7, 8];
  for (const number of numbers) await writeFile(join(directory, tableName(number)), Buffer.alloc(100));
  const monitor = new TableMonitor(directory, { hasRoomFor: () => false }, { startBytes: 100 });
  await monitor.checkAtStart(new Map(numbers.map((number) => [number, 100])), () => false);
  const freshAfter = (ms: number) => numbers.filter((number) => monitor.isFresh(number, performance.now() + ms));
  expect([freshAfter(0), freshAfter(60_000)]).toEqual([[8], []]);
  expect(monitor.isFresh(9, performance.now())).toBe(true);
});

it('verifies the tables that the start has left out, but not in the first minute', async () => {
  const directory = temporaryDirectory();
  await writeFile(join(directory, tableName(7)), Buffer.alloc(100));
  const now = vi.spyOn(performance, 'now').mockReturnValue(1_000);
  const monitor = new TableMonitor(directory, { hasRoomFor: () => false }, { startBytes: 0, listEveryMs: 1 });
  onTestFinished(() => monitor.close(false).finally(() => now.mockRestore()));
  const tables = vi.fn(() => new Map([[7, 100]]));
  await monitor.checkAtStart(tables(), () => false);
  monitor.start({ tables, onCorruption: () => {}, onError: () => {} });
  now.mockReturnValue(60_000);
  await expect.poll(() => tables.mock.calls.length, { interval: 5 }).toBeGreaterThan(20);
  expect(monitor.found).toEqual([]);
  now.mockReturnValue(61_000);
  await expect.poll(() => monitor.found, { interval: 5 }).toEqual([{ name: tableName(7) }]);
});
