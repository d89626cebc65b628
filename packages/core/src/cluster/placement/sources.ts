// Criteria for choosing the replicas that a listing or a watch reads from. The choice is made per
// partition, so an unavailable store affects only its own keys.

import type { RegionName, StoreName } from '../../base/ids.ts';
import type { Replica } from './by-distance.ts';

export interface SourcePreferences {
  /** A store's suitability as a source. Lower is better, and `Infinity` excludes the store. */
  readonly rankOf: (store: StoreName) => number;
  /**
   * The worst rank at which a nearby store is still preferred to a better-ranked store in a more distant
   * region, which may lack the latest writes.
   */
  readonly worstToleratedRank: number;
  readonly distanceOf: (region: RegionName) => number;
}

/**
 * Chooses among the replicas of one partition: returns the best-ranked replicas of the nearest region that has an acceptable
 * replica, in ring order. Each of them holds the whole partition. Returns none if all are excluded.
 */
export function chooseSources(
  replicas: readonly Replica[],
  { rankOf, worstToleratedRank, distanceOf }: SourcePreferences,
): readonly Replica[] {
  const compare = (one: Replica, other: Replica): number =>
    Math.max(worstToleratedRank, rankOf(one.store)) - Math.max(worstToleratedRank, rankOf(other.store)) ||
    distanceOf(one.region) - distanceOf(other.region) ||
    rankOf(one.store) - rankOf(other.store);
  const usable = replicas.filter(({ store }) => rankOf(store) < Number.POSITIVE_INFINITY);
  if (usable.length <= 1) return usable;
  const best = usable.reduce((one, other) => (compare(other, one) < 0 ? other : one));
  return usable.filter(({ region, store }) => region === best.region && rankOf(store) === rankOf(best.store));
}

/**
 * The stores of every replica list that contains all of `stores`, including `stores` themselves.
 * For the lists [A, B], [A, C] and [C, D], and the store A, the result is A, B, C.
 */
export function storesSharingReplicasWith(
  lists: readonly (readonly Replica[])[],
  ...stores: StoreName[]
): readonly StoreName[] {
  const shared = lists.filter((replicas) => stores.every((name) => replicas.some(({ store }) => store === name)));
  return [...new Set(shared.flatMap((replicas) => replicas.map(({ store }) => store)))];
}
