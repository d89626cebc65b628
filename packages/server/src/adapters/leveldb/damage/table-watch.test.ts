import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryFolder } from '../../temporary-folder.testing.ts';
import { tableName } from './table-file.ts';
import { TableWatch } from './table-watch.ts';

// The file is no valid table. So the watch reports it after a compaction has deleted it if, and only if, it has kept the file open.
it.each([
  { roomFirst: true, roomLater: true, isHeld: true },
  { roomFirst: false, roomLater: true, isHeld: true },
  { roomFirst: true, roomLater: false, isHeld: false },
  { roomFirst: false, roomLater: false, isHeld: false },
])('keeps a table open only while the disk has room to spare: %j', async ({ roomFirst, roomLater, isHeld }) => {
  const folder = temporaryFolder();
  const path = join(folder, tableName(7));
  await writeFile(path, Buffer.alloc(100));
  let hasRoom = roomFirst;
  let sizes = new Map([[7, 100]]);
  const watch = new TableWatch(folder, { hasRoomFor: () => hasRoom }, { againAfterMs: 3_600_000 });
  watch.start({ tables: () => sizes, onDamage: () => {}, onError: () => {} });
  await watch.checkReplaced();

  hasRoom = roomLater;
  await watch.checkReplaced();
  sizes = new Map();
  await rm(path);
  await watch.close(false);
  expect(watch.found.map(({ name }) => name)).toEqual(isHeld ? [tableName(7)] : []);
});

it('expects a table in the page cache for a minute if the start has read it, and also one that is too new to be listed', async () => {
  const folder = temporaryFolder();
  const numbers = [7, 8];
  for (const number of numbers) await writeFile(join(folder, tableName(number)), Buffer.alloc(100));
  const watch = new TableWatch(folder, { hasRoomFor: () => false }, { startBytes: 100 });
  await watch.checkAtStart(new Map(numbers.map((number) => [number, 100])), () => false);
  const freshAfter = (ms: number) => numbers.filter((number) => watch.isFresh(number, performance.now() + ms));
  expect([freshAfter(0), freshAfter(60_000)]).toEqual([[8], []]);
  expect(watch.isFresh(9, performance.now())).toBe(true);
});

it('verifies the tables that the start has left out, but not in the first minute', async () => {
  const folder = temporaryFolder();
  await writeFile(join(folder, tableName(7)), Buffer.alloc(100));
  const now = vi.spyOn(performance, 'now').mockReturnValue(1_000);
  const watch = new TableWatch(folder, { hasRoomFor: () => false }, { startBytes: 0, listEveryMs: 1 });
  onTestFinished(() => watch.close(false).finally(() => now.mockRestore()));
  const tables = vi.fn(() => new Map([[7, 100]]));
  await watch.checkAtStart(tables(), () => false);
  watch.start({ tables, onDamage: () => {}, onError: () => {} });
  now.mockReturnValue(60_000);
  await expect.poll(() => tables.mock.calls.length, { interval: 5 }).toBeGreaterThan(20);
  expect(watch.found).toEqual([]);
  now.mockReturnValue(61_000);
  await expect.poll(() => watch.found, { interval: 5 }).toEqual([{ name: tableName(7) }]);
});
