// Rebalances the stores of each region by tuning their *corrections*. The hash ring treats a store as if it had
// `capacity * correction`, so a correction below 1 gives it less data.

import type { Coroutine } from '../../../base/coroutine.ts';
import type { RegionName } from '../../../base/ids.ts';
import type { LayoutRegion } from '../layout.ts';
import type { Hash64 } from '../partition.ts';
import type { PlacementTable } from '../placement-table.ts';
import { withStoreHistory } from './continued-layout.ts';
import type { PlacementGroup } from './placement-groups.ts';
import { estimateBalance, type RegionBalance } from './store-balance.ts';

/** A region counts as balanced if each store's data is within this fraction of its share by capacity. */
export const REBALANCE_TOLERANCE = 0.05;
/** The maximum number of rounds of adjusting the corrections. A region that can be balanced at all needs one to ten. */
const ROUNDS_MAX = 16;
/** Each round corrects only half of a store's deviation, so that no more partitions move than necessary. */
const STEP = 0.5;

/** A region with one trial set of corrections, and how balanced its stores would be. */
interface Attempt {
  readonly region: LayoutRegion;
  /** For each store, the bytes that it holds divided by its fair share by capacity. 1 is perfectly balanced. */
  readonly fullness: readonly number[];
  /** The largest deviation of any store's `fullness` from 1. */
  readonly maxDeviation: number;
}

/**
 * Balances the data in each region. It sets each store's `correction`, a factor on its capacity, so that the store's data is within 5% of
 * its share by capacity. If no factors achieve that, the best ones found are used. Regions that are already balanced stay as they are.
 *
 * The factors have to be found by trial, because the hash ring balances only the first replica of each partition. Which stores get the
 * further replicas depends on the order of the tokens on the ring.
 */
export function* rebalanceRegions(
  table: PlacementTable,
  // The namespaces, grouped by placement, with their estimated sizes.
  groups: readonly PlacementGroup[],
  hash: Hash64,
): Coroutine<readonly LayoutRegion[]> {
  const currentRegions = table.layout.regions;
  let lastAttempts = evaluateAttempts(currentRegions, yield* estimateBalance(table, groups));
  const bestAttempts = new Map<RegionName, Attempt>(lastAttempts.map((attempt) => [attempt.region.name, attempt]));
  for (
    let round = 0;
    round < ROUNDS_MAX && [...bestAttempts.values()].some(({ maxDeviation }) => maxDeviation > REBALANCE_TOLERANCE);
    round++
  ) {
    const regions = lastAttempts.map((attempt) => {
      const bestAttempt = bestAttempts.get(attempt.region.name);
      return bestAttempt && bestAttempt.maxDeviation <= REBALANCE_TOLERANCE
        ? bestAttempt.region
        : withAdjustedCorrections(attempt);
    });
    // `withStoreHistory` records the changed corrections as the next layout version, from which the rings are derived.
    const trialTable = yield* table.deriveTableFor(
      { ...table.layout, regions: withStoreHistory(currentRegions, regions) },
      hash,
    );
    lastAttempts = evaluateAttempts(regions, yield* estimateBalance(trialTable, groups));
    for (const attempt of lastAttempts)
      if (attempt.maxDeviation < (bestAttempts.get(attempt.region.name)?.maxDeviation ?? 0))
        bestAttempts.set(attempt.region.name, attempt);
  }
  return withStoreHistory(
    currentRegions,
    currentRegions.map((region) => bestAttempts.get(region.name)?.region ?? region),
  );
}

function evaluateAttempts(
  regions: readonly LayoutRegion[],
  balances: ReadonlyMap<RegionName, RegionBalance>,
): readonly Attempt[] {
  return regions.map((region) => {
    const fullness = fullnessOf(region, balances.get(region.name));
    return { region, fullness, maxDeviation: Math.max(0, ...fullness.map((ratio) => Math.abs(ratio - 1))) };
  });
}

function fullnessOf({ stores }: LayoutRegion, balance?: RegionBalance): readonly number[] {
  const capacities = stores.reduce((sum, store) => sum + store.capacity, 0);
  const bytesByStore = new Map(balance?.stores.map(({ name, bytes }) => [name, bytes]));
  const total = [...bytesByStore.values()].reduce((sum, bytes) => sum + bytes, 0);
  return stores.map(({ name, capacity }) =>
    total === 0 ? 1 : ((bytesByStore.get(name) ?? 0) * capacities) / (total * capacity),
  );
}

/**
 * Lowers the correction of each store that is too full, and raises it for each that is too empty. A fullness below 0.1
 * counts as 0.1, so that an empty store's correction stays finite.
 */
function withAdjustedCorrections({ region, fullness }: Attempt): LayoutRegion {
  const stores = region.stores.map((store, at) => {
    const correction = (store.correction ?? 1) / Math.max(0.1, fullness[at]!) ** STEP;
    return { ...store, correction: Math.round(correction * 1_000) / 1_000 };
  });
  return { ...region, stores };
}
