// Computes how many hash-ring tokens each store should own, based on its capacity. A region's ring has one token per
// partition, so the counts of the region's stores add up to `PARTITIONS`.

import type { LayoutStore } from './layout.ts';
import { PARTITIONS } from './partition.ts';

/** A store's token count may differ from its capacity share by this fraction, or by one token. */
export const BALANCE_TOLERANCE = 0.05;

interface TokenBounds {
  /** The number of tokens that matches the capacity. Usually fractional. */
  readonly share: number;
  /** How far the token count may deviate from the share. At least 1, because token counts are integers. */
  readonly slack: number;
  readonly least: number;
  readonly most: number;
}

/**
 * Each store's fraction of the total capacity. Capacities are first multiplied by `correction`, a factor per store that
 * evens out the data among a region's stores.
 */
export function capacityShares(stores: readonly LayoutStore[]): number[] {
  const corrected = stores.map(({ capacity, correction = 1 }) => capacity * correction);
  const total = corrected.reduce((sum, capacity) => sum + capacity, 0);
  return corrected.map((capacity) => capacity / total);
}

/** The minimum and maximum number of tokens of each store. */
export function tokenBounds(stores: readonly LayoutStore[]): TokenBounds[] {
  return capacityShares(stores).map((fraction) => {
    const share = PARTITIONS * fraction;
    const slack = Math.max(1, share * BALANCE_TOLERANCE);
    return { share, slack, least: Math.ceil(share - slack), most: Math.floor(share + slack) };
  });
}

/**
 * Computes how many ring tokens each store gets after stores were added or removed, so that few tokens move and every count is within
 * `tokenBounds`. `currentCounts` has `undefined` for new stores.
 *
 * A new store gets its share, and the others keep what they have, as far as their bounds allow. If the counts then add up to more than
 * `PARTITIONS`, the store that is furthest above its share loses a token, one at a time. If they add up to less, the store that is furthest
 * below gains one. No bound is broken by this, because while the sum is too large, some store must be above its share.
 */
export function nextTokenCounts(
  stores: readonly LayoutStore[],
  currentCounts: readonly (number | undefined)[],
): number[] {
  const bounds = tokenBounds(stores);
  const counts = bounds.map(({ share, least, most }, store) =>
    Math.min(most, Math.max(least, currentCounts[store] ?? Math.round(share))),
  );
  const fullness = (store: number): number => (counts[store]! - bounds[store]!.share) / bounds[store]!.slack;
  let surplus = counts.reduce((sum, count) => sum + count) - PARTITIONS;
  for (; surplus > 0; surplus--) counts[indexOfHighest(stores.length, fullness)]! -= 1;
  for (; surplus < 0; surplus++) counts[indexOfHighest(stores.length, (store) => -fullness(store))]! += 1;
  return counts;
}

/** The index of the first store with the highest `rank`. */
function indexOfHighest(stores: number, rank: (store: number) => number): number {
  let bestIndex = 0;
  for (let store = 1; store < stores; store++) if (rank(store) > rank(bestIndex)) bestIndex = store;
  return bestIndex;
}
