import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import type { CommitChanges } from '../commit-batch.ts';
import { GarbageTracker } from './garbage.ts';
import { emptyState } from './log/replay.ts';

const MIB = 1024 * 1024;
const ZEROS = new Uint8Array(16 * MIB);
const STATE = emptyState('us-1.a' as StoreId);
const NO_CHANGES: CommitChanges = { before: STATE, after: STATE, rows: [], removed: [] };
const rowOf = (bytes: number) => ({ sequence: 1 as Sequence, record: ZEROS.subarray(0, bytes) });

function removal(key: string, bytes: number): CommitChanges {
  return { ...NO_CHANGES, removed: [{ key: key as RecordKey, replaced: rowOf(bytes - key.length) }] };
}

describe('the room of removed rows', () => {
  it('is due once, from 16 MiB in one namespace on, between the first and the last removed key', async () => {
    const garbage = new GarbageTracker();
    for (const key of ['a.1\0m', 'a.1\0x', 'a.1\0c', 'b.1\0m'])
      expect(garbage.countCommit(removal(key, 4 * MIB))).toBe(true);
    expect([garbage.mayNeedCompaction, await garbage.takeRangesToCompact(async () => 0)]).toEqual([false, []]);
    garbage.countCommit(removal('a.1\0n', 4 * MIB));
    expect(garbage.mayNeedCompaction).toBe(true);
    expect(await garbage.takeRangesToCompact(async () => 0)).toMatchObject([{ first: 'ra.1\0c', last: 'ra.1\0x' }]);
    expect(garbage.mayNeedCompaction).toBe(false);
  });

  it('is not worth a compaction while it is less than a quarter of its range', async () => {
    const garbage = new GarbageTracker();
    garbage.countCommit(removal('a.1\0k', 16 * MIB));
    expect(await garbage.takeRangesToCompact(async () => 64 * MIB + 1)).toHaveLength(0);
    expect(await garbage.takeRangesToCompact(async () => 64 * MIB)).toHaveLength(1);
  });

  it.each([
    [511, false, false],
    [512, true, false],
    [16 * MIB, true, true],
  ])('includes that of a row which shrinks by %i bytes: %s', (bytes, isCounted, isLarge) => {
    const garbage = new GarbageTracker();
    const rows = [{ key: 'a.1\0k' as RecordKey, ...rowOf(0), replaced: rowOf(bytes) }];
    expect([garbage.countCommit({ ...NO_CHANGES, rows }), garbage.mayNeedCompaction]).toEqual([isCounted, isLarge]);
  });
});
