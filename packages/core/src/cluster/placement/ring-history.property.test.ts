import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runs } from '../../../../../test/support/runs.ts';
import { testHash } from './hash.testing.ts';
import type { LayoutStore } from './layout.ts';
import {
  buildRing,
  changeRing,
  expectBalance,
  expectBalancedLists,
  movedBetween,
  shareOf,
  storeOf,
  stores,
  tokensOf,
  unevenCapacity,
} from './ring.testing.ts';
import type { Ring } from './ring.ts';
import { tokenBounds } from './token-counts.ts';

/** Adds a store, or removes the one at this index. */
type Change = { readonly capacity: number } | { readonly leaves: number };

const changes = (capacity: fc.Arbitrary<number>): fc.Arbitrary<Change[]> =>
  fc.array(fc.oneof(fc.record({ capacity }), fc.record({ leaves: fc.nat(15) })), { maxLength: 8, size: 'max' });

function changed(all: readonly LayoutStore[], change: Change, at: number): readonly LayoutStore[] {
  if ('capacity' in change) return [...all, storeOf(`came-with-change-${at}`, change.capacity)];
  return all.toSpliced(change.leaves % all.length, 1);
}

/** The share of the store that was added or removed. */
function shareOfChanged(before: readonly LayoutStore[], after: readonly LayoutStore[]): number {
  const [fewer, more] = before.length < after.length ? [before, after] : [after, before];
  const store = more.find((each) => !fewer.includes(each));
  return store ? shareOf(store, more) : 0;
}

/** How many tokens exceed the new 5% bounds. Adding a tiny store can put several others slightly above their bounds. */
function tokensOverBounds(ring: Ring, all: readonly LayoutStore[]): number {
  const bounds = tokenBounds(all);
  return all.reduce((sum, store, at) => sum + Math.max(0, tokensOf(ring, store) - bounds[at]!.most), 0);
}

describe('a ring that is changed again and again', () => {
  it.each([
    { which: 'of capacities 1 to 4', capacity: fc.integer({ min: 1, max: 4 }), rounding: 0 },
    { which: 'of capacities far apart', capacity: unevenCapacity, rounding: 1 },
  ])('stays balanced, and moves at most 1.1 x the share of the changed store, with stores $which', async (each) => {
    await fc.assert(
      fc.property(stores(1, each.capacity), changes(each.capacity), (first, later) => {
        let all: readonly LayoutStore[] = first;
        let ring = buildRing(all, testHash);
        for (const [at, change] of later.entries()) {
          const next = changed(all, change, at);
          const nextRing = changeRing(ring, next, testHash);
          expectBalance(nextRing, next);
          const most = Math.max(1.1 * shareOfChanged(all, next) + each.rounding, tokensOverBounds(ring, next));
          expect(movedBetween(ring, nextRing)).toBeLessThanOrEqual(most);
          [all, ring] = [next, nextRing];
        }
      }),
      { numRuns: runs(25) },
    );
  });

  it('stays balanced if several stores are added and removed at once, in any order', async () => {
    const twoSets = stores(2).chain((all) => fc.tuple(fc.subarray(all), fc.shuffledSubarray(all, { minLength: 1 })));
    await fc.assert(
      fc.property(twoSets, ([before, after]) => {
        const ring = changeRing(buildRing(before, testHash), after, testHash);
        expectBalance(ring, after);
        expect(changeRing(buildRing(before.toReversed(), testHash), after.toReversed(), testHash)).toEqual(ring);
      }),
      { numRuns: runs(40) },
    );
  });

  it('keeps lists of two and three replicas as balanced as on a new ring', () => {
    let all = [storeOf('first', 1)];
    let ring = buildRing(all, testHash);
    for (let at = 1; at <= 30; at++) {
      // Add two stores, then remove the oldest.
      all = at % 3 === 0 ? all.slice(1) : [...all, storeOf(`us-east-${at}`, 1)];
      ring = changeRing(ring, all, testHash);
      for (const replicas of [2, 3]) if (all.length > replicas) expectBalancedLists(ring, replicas);
    }
  });
});
