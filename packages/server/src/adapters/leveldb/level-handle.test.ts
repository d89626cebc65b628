import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClassicLevel } from 'classic-level';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { LevelHandle } from './level-handle.ts';

let level: LevelHandle;

beforeEach(async () => {
  level = await LevelHandle.open(await mkdtemp(join(tmpdir(), 'meridian-level-')), {});
  await level.put('key', Buffer.from('old'));
  await level.compact('a', 'z');
});
afterEach(async () => {
  vi.restoreAllMocks();
  await level.close();
  await rm(level.directory, { recursive: true });
});

it('keeps no old version for a forgotten cursor, which holds up no write and still reads its moment', async () => {
  const [cursor] = level.openCursors({ gte: 'a', lt: 'z' });
  await level.put('key', Buffer.from('new'));
  await level.compact('a', 'z');
  // The first and the last entry of each table, with LevelDB's sequence numbers.
  expect(level.describeTables().match(/\[.*\]/g)).toEqual(["['key' @ 2 : 1 .. 'key' @ 2 : 1]"]);
  expect(await cursor.nextv(10)).toEqual([['key', Buffer.from('old')]]);
});

it('has closed the snapshot of a cursor before any other code runs', async () => {
  const snapshot = Reflect.get(ClassicLevel.prototype, 'snapshot');
  let release: unknown;
  vi.spyOn(ClassicLevel.prototype, 'snapshot').mockImplementation(function (this: ClassicLevel) {
    const opened = snapshot.call(this);
    release = vi.spyOn(opened as unknown as { _close(): void }, '_close');
    return opened;
  });
  level.openCursors({ gte: 'a', lt: 'z' });
  expect(release).toHaveBeenCalledOnce();
});

it.each([
  ['a put', () => level.put('key', Buffer.from('new'))],
  ['a batch', () => level.batch().write({ sync: false })],
  ['a compaction', () => level.compact('a', 'z')],
])('lets %s wait for the lookups before it, but not for later ones', async (_name, change) => {
  const ends: (() => void)[] = [];
  vi.spyOn(ClassicLevel.prototype, 'getMany').mockImplementation(
    () => new Promise((resolve) => ends.push(() => resolve([]))),
  );
  void level.getMany(['key']);
  const changed = change().then(() => 'done');
  expect(await Promise.race([changed, sleep(50, 'waiting')])).toBe('waiting');
  void level.getMany(['key']);
  ends[0]?.();
  expect(await changed).toBe('done');
});
