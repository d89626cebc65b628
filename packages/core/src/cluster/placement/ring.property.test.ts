import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runs } from '../../../../../test/support/runs.ts';
import { testHash } from './hash.testing.ts';
import type { LayoutStore } from './layout.ts';
import { PARTITIONS, type Partition } from './partition.ts';
import {
  buildRing,
  expectBalance,
  expectBalancedLists,
  movedBetween,
  shareOf,
  storeOf,
  stores,
  unevenCapacity,
} from './ring.testing.ts';
import { chooseReplicas } from './ring.ts';

/**
 * docs/internals/placement.md explains why this is not always 1.1 x the share. The maximum in 30,000 rings was 2.8%.
 */
const MOVED_BEYOND_SHARE_MAX = 0.04;

const expectBalanceOf = (all: readonly LayoutStore[]): void => expectBalance(buildRing(all, testHash), all);

describe('balance', () => {
  it('is within 5% of the capacity share, or within one partition, for any stores', async () => {
    await fc.assert(fc.property(stores(1), expectBalanceOf), { numRuns: runs(100) });
  });

  it('holds for fractional capacities that differ a lot', async () => {
    await fc.assert(fc.property(stores(1, unevenCapacity), expectBalanceOf), { numRuns: runs(50) });
  });

  it('holds for names that differ only in their last letter', () => {
    for (let count = 1; count <= 16; count++) {
      expectBalanceOf(Array.from({ length: count }, (_, at) => storeOf(`us-east-${at + 1}`, 1)));
    }
  });
});

describe('the ring', () => {
  it('does not depend on the order in which stores are listed', async () => {
    const shuffled = stores(2).chain((all) =>
      fc.tuple(fc.constant(all), fc.shuffledSubarray(all, { minLength: all.length })),
    );
    await fc.assert(
      fc.property(shuffled, ([all, turned]) => {
        expect(buildRing(turned, testHash)).toEqual(buildRing(all, testHash));
      }),
      { numRuns: runs(30) },
    );
  });

  it('gives lists of distinct stores that begin with the owner of the token; longer lists extend shorter ones', async () => {
    await fc.assert(
      fc.property(stores(1), fc.integer({ min: 0, max: PARTITIONS - 1 }), (all, at) => {
        const ring = buildRing(all, testHash);
        const whole = chooseReplicas(ring, at as Partition, all.length + 1);
        expect(whole[0]).toBe(ring.tokens[at]);
        expect([...whole].sort()).toEqual(all.map(({ name }) => name).sort());
        for (let count = 0; count <= all.length; count++) {
          expect(chooseReplicas(ring, at as Partition, count)).toEqual(whole.slice(0, count));
        }
      }),
      { numRuns: runs(30) },
    );
  });
});

describe('movement', () => {
  it('when a store is added or removed is at most its share plus 4% of the ring, for any stores', async () => {
    await fc.assert(
      fc.property(stores(2), ([changed, ...others]) => {
        const all = [changed!, ...others];
        const moved = movedBetween(buildRing(others, testHash), buildRing(all, testHash));
        expect(moved - shareOf(changed!, all)).toBeLessThanOrEqual(MOVED_BEYOND_SHARE_MAX * PARTITIONS);
      }),
      { numRuns: runs(100) },
    );
  });

  /**
   * Adds the last of `count` stores for `SAMPLES` fixed sets of names, and returns the moved partitions as multiples of
   * its share.
   */
  function sampleOf(count: number): number[] {
    return Array.from({ length: SAMPLES }, (_, sample) => {
      const all = Array.from({ length: count }, (_, at) =>
        storeOf(`store-${sample}-${at}`, 1 + ((sample + at * at) % 4)),
      );
      const moved = movedBetween(buildRing(all.slice(0, -1), testHash), buildRing(all, testHash));
      return moved / shareOf(all.at(-1)!, all);
    });
  }
  const SAMPLES = 40;

  it.each([
    { count: 2, mean: 1.02, within: 1 },
    { count: 3, mean: 1.02, within: 1 },
    { count: 4, mean: 1.03, within: 1 },
    { count: 6, mean: 1.05, within: 0.9 },
    { count: 8, mean: 1.08, within: 0.75 },
    { count: 12, mean: 1.15, within: 0.3 },
    { count: 16, mean: 1.25, within: 0.05 },
  ])(
    'when a store is added to make $count is at most $mean x its share on average, and at most 1.1 x in $within of cases',
    ({ count, mean, within }) => {
      const ratios = sampleOf(count);
      expect(ratios.reduce((sum, ratio) => sum + ratio) / SAMPLES).toBeLessThanOrEqual(mean);
      expect(ratios.filter((ratio) => ratio <= 1.1).length / SAMPLES).toBeGreaterThanOrEqual(within);
    },
  );
});

describe('load over replica lists', () => {
  it.each([2, 3])('of %i stores differs by at most 20% for stores of equal capacity', (replicas) => {
    for (let count = replicas + 1; count <= 16; count++) {
      const all = Array.from({ length: count }, (_, at) => storeOf(`us-east-${at + 1}`, 1));
      expectBalancedLists(buildRing(all, testHash), replicas);
    }
  });
});
