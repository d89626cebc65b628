import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Sequence, StoreId } from '../base/ids.ts';
import { ALL_PARTITIONS, type Partition } from '../cluster/placement/partition.ts';
import { descends } from '../record/causality/version-vector.ts';
import {
  decodeScope,
  encodeScope,
  mergeRemovedWrites,
  type RemovedWrites,
  removedWritesInPartition,
  summarizeRemovedRecord,
} from './removed-writes.ts';

const vectorOf = (entries: Record<string, number>) =>
  new Map(Object.entries(entries).map(([id, sequence]) => [id as StoreId, sequence as Sequence]));
const at = (partition: number, entries: Record<string, number>) =>
  summarizeRemovedRecord(vectorOf(entries), 'key', partition as Partition);
const stored = ({ seen, scope }: RemovedWrites): RemovedWrites => ({
  seen,
  scope: decodeScope(scope && encodeScope(scope)),
});

const removal = fc.record({
  vector: fc.dictionary(fc.constantFrom('a.1', 'b.1', 'c.1', 'c.2'), fc.integer({ min: 1, max: 9 })).map(vectorOf),
  // A key has another partition for each way of hashing.
  partitions: fc.record({ key: fc.constantFrom(0, 1, 31, 32, 1023), tag: fc.constantFrom(0, 1, 31, 32, 1023) }),
  by: fc.constantFrom('key' as const, 'key' as const, 'key' as const, 'tag' as const, undefined),
});

describe('the summary of removed records', () => {
  it('covers each of them in its partition, however it was built', async () => {
    await fc.assert(
      fc.property(fc.array(fc.array(removal, { maxLength: 3 }), { maxLength: 4 }), (passes) => {
        let summary: RemovedWrites = { seen: new Map() };
        for (const pass of passes) {
          const each = pass.map(({ vector, partitions, by }) =>
            by ? summarizeRemovedRecord(vector, by, partitions[by] as Partition) : { seen: vector },
          );
          summary = stored(mergeRemovedWrites([summary, mergeRemovedWrites(each)]));
        }
        for (const { vector, partitions } of passes.flat()) {
          const partition = partitions[summary.scope?.by === 'tag' ? 'tag' : 'key'] as Partition;
          expect(descends(removedWritesInPartition(summary, partition), vector)).toBe(true);
        }
      }),
    );
  });

  it('leaves out the stores that wrote only in other partitions', () => {
    const summary = stored(
      mergeRemovedWrites([{ seen: vectorOf({ old: 1 }) }, at(1, { a: 1, b: 2 }), at(2, { a: 3, c: 4 })]),
    );
    expect(removedWritesInPartition(summary, 1 as Partition)).toEqual(vectorOf({ old: 1, a: 3, b: 2 }));
    expect(removedWritesInPartition(summary, 3 as Partition)).toEqual(vectorOf({ old: 1 }));
  });

  it.each([1, 100, 1024])('encodes %i partitions of a store in at most 257 characters', (count) => {
    const summary = mergeRemovedWrites(ALL_PARTITIONS.slice(-count).map((partition) => at(partition, { a: 1 })));
    const [, partitions] = encodeScope(summary.scope!);
    expect(partitions.map(([, text]) => text.length <= 257)).toEqual([true]);
    expect(stored(summary)).toEqual(summary);
  });
});
