import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ALL, allChanges, FIRST, LAST, put, seen } from '../../../../../../test/conformance/store/moves.ts';
import { REPAIRED_METADATA } from '../../../ports/store.ts';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { DiskSpace } from '../directory/disk-space.ts';
import { withStore } from '../embedded-store.testing.ts';
import { encodeKeyNumber, HEAD_KEY, KEY_PREFIX, RECORD_COUNT_KEY } from '../stored-form.ts';

/** The key `b` as a release without checksums stored it at sequence 1. */
const OLD_ROW = { [`${KEY_PREFIX.record}b`]: '\0\0\0\0\0\0\0\x01old' };
const indexKey = (sequence: number) => KEY_PREFIX.index + encodeKeyNumber(sequence);
const SOUND = { rows: ['a=new@2'], changes: ['a=new@2'], records: 1 };

const original = mkdtempSync(join(tmpdir(), 'meridian-repair-'));
beforeAll(() => withStore(original, (store) => Promise.all([put(store, 'a', 'old'), put(store, 'a', 'new')])));
afterAll(() => rmSync(original, { recursive: true }));

/** A store that is not marked as sound, with these entries of LevelDB changed. `null` deletes one. */
async function storeWith(entries: Record<string, string | null>): Promise<string> {
  const path = temporaryDirectory();
  cpSync(original, path, { recursive: true });
  const level = new ClassicLevel(join(path, 'leveldb', 'rows'));
  await level.put(HEAD_KEY, JSON.stringify({ ...JSON.parse((await level.get(HEAD_KEY)) ?? ''), isSound: undefined }));
  for (const [key, value] of Object.entries(entries)) await (value === null ? level.del(key) : level.put(key, value));
  await level.compactRange('', '');
  await level.close();
  return path;
}

function open(path: string) {
  const onRepaired = vi.fn();
  return withStore(
    path,
    async (store) => ({
      rows: seen((await store.scan(FIRST, LAST, ALL)).rows),
      changes: await allChanges(store),
      records: (await store.metrics()).records,
      faults: JSON.parse(store.metadataEntry(REPAIRED_METADATA) ?? 'null') as unknown,
      inspections: onRepaired.mock.calls.length,
    }),
    { onRepaired },
  );
}

describe('a store that release 0.5.0 has written', () => {
  it('is inspected only once, and records no repair if nothing was wrong', async () => {
    const path = await storeWith({});
    expect(await open(path)).toEqual({ ...SOUND, faults: null, inspections: 1 });
    expect(await open(path)).toEqual({ ...SOUND, faults: null, inspections: 0 });
  });

  it.each([
    ['a wrong count', { [RECORD_COUNT_KEY]: '0' }, { returnedRows: 0, strayIndexEntries: 0 }],
    ['a removed row that came back', OLD_ROW, { returnedRows: 1 }],
    [
      'the index entries of a replaced row',
      { [indexKey(1)]: '3 a', [KEY_PREFIX.dead + encodeKeyNumber(0) + encodeKeyNumber(1)]: 'a' },
      { strayIndexEntries: 2 },
    ],
  ])('is rid of %s, and records that for the node', async (_what, entries, faults) => {
    expect(await open(await storeWith(entries))).toMatchObject({ ...SOUND, faults });
  });

  it.each([
    ['an index entry', { [indexKey(2)]: null }],
    ['the newest row of a key', { ...OLD_ROW, [indexKey(3)]: '3 b' }],
  ])('counts as corrupt if it has lost %s, so that no wanted row is deleted', async (_what, entries) => {
    await expect(open(await storeWith(entries))).rejects.toThrow('restore a backup');
  });

  it('waits with the repair until the disk has room for it', async () => {
    const path = await storeWith(OLD_ROW);
    const hasRoom = vi.spyOn(DiskSpace.prototype, 'hasRoomToOpenAfter').mockReturnValueOnce(false);
    onTestFinished(() => hasRoom.mockRestore());
    await expect(open(path)).rejects.toMatchObject({ problem: 'NO_SPACE' });
    expect(await open(path)).toMatchObject(SOUND);
  });

  it('opens despite a corruption report that names no file, unlike a store of this release', async () => {
    const path = await storeWith(OLD_ROW);
    const report = join(path, 'leveldb', 'damage.json');
    writeFileSync(report, '[]');
    expect(await open(path)).toMatchObject(SOUND);
    expect(existsSync(report)).toBe(false);
    rmSync(path, { recursive: true });
    cpSync(original, path, { recursive: true });
    writeFileSync(report, '[]');
    await expect(open(path)).rejects.toThrow('restore a backup');
  });
});
