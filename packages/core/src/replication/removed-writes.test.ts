import { expect, it } from 'vitest';
import type { PartitionBy } from '../base/hash-tag.ts';
import type { Sequence, StoreId } from '../base/ids.ts';
import type { Partition } from '../cluster/placement/partition.ts';
import { decodeScope, mergeRemovedWrites, summarizeRemovedRecord } from './removed-writes.ts';

const seen = new Map([['us.a' as StoreId, 1 as Sequence]]);
const scoped = summarizeRemovedRecord(seen, 'key', 1 as Partition);

it.each([
  ['no summary has one', [{ seen }]],
  ['an earlier summary has none', [{ seen }, scoped]],
  ['a later summary has none', [scoped, { seen }]],
  ['the keys were partitioned in two ways', [summarizeRemovedRecord(seen, 'tag', 2 as Partition), scoped]],
])('removed writes have no scope if %s', (_why, summaries) => {
  expect(mergeRemovedWrites(summaries)).toEqual({ seen });
});

it('ignores a scope that a later release has computed in an unknown way', () => {
  expect(decodeScope(['later' as PartitionBy, []])).toBeUndefined();
});
