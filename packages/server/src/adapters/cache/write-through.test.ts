import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { bytes, key, ORIGIN, OTHER_ORIGIN, position } from '../../../../../test/conformance/store/moves.ts';
import { cacheWritesOf } from './write-through.ts';

it('caches the rows that fit with their sequences, and claims only what the store has applied after the update', () => {
  const store = 'us.a' as StoreId;
  const records = [bytes('fits'), null, bytes('large'), bytes('last')];
  const update = {
    store,
    nextSequence: 10 as Sequence,
    applied: new Map([[OTHER_ORIGIN, 5 as Sequence]]),
    writes: records.map((record, at) => ({ key: key(String(at)), record })),
    positions: new Map([
      [ORIGIN, position(8, 7)],
      [OTHER_ORIGIN, position(0, 0)],
    ]),
    atMs: 1,
  };
  const entries = cacheWritesOf(update, 4).map(({ entry }) => entry);
  expect(entries.map((entry) => entry?.sequence)).toEqual([10, 10, undefined, 12]);
  expect(Object.fromEntries(entries[0]?.claims ?? [])).toEqual({ [store]: 12, [ORIGIN]: 7 });
});
