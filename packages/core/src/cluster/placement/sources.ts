// Which replicas a listing or a watch reads. Each partition is decided by itself, so an absent store affects only its own keys.

import type { RegionName, StoreName } from '../../base/ids.ts';
import type { Replica } from './by-distance.ts';

export interface SourcePreferences {
  /** How fit a store is. Lower is better, and `Infinity` rules it out. */
  readonly rankOf: (store: StoreName) => number;
  /** The worst rank that is preferred to a better one in a more distant region, which may lack the latest writes. */
  readonly worstToleratedRank: number;
  readonly distanceOf: (region: RegionName) => number;
}

/**
 * Chooses among the replicas of one partition: those of the best rank in the nearest region that has a fit one, in the order of their
 * ring. Any one of them has the whole partition. Returns none if all are ruled out.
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

/** The stores that are in one of these lists of replicas together with all of `stores`, which are included. */
export function storesSharingReplicasWith(
  lists: readonly (readonly Replica[])[],
  ...stores: StoreName[]
): readonly StoreName[] {
  const shared = lists.filter((replicas) => stores.every((name) => replicas.some(({ store }) => store === name)));
  return [...new Set(shared.flatMap((replicas) => replicas.map(({ store }) => store)))];
}
