// Helpers for replica lists: ordering by distance, and majority size.

import { compareKeys, type RegionName, type StoreName } from '../../base/ids.ts';
import { sortFew } from '../../base/sort-few.ts';

/** A store that holds a copy of a key. */
export interface Replica {
  readonly store: StoreName;
  readonly region: RegionName;
}

/**
 * Sorts the replicas of a key by their distance from a node: its own store, its own region, then other
 * regions by round-trip time. The replicas of a region keep their ring order, so that all nodes choose the
 * same replica. A round-trip time that is not a number counts as infinite.
 */
export function preferenceList(
  replicas: readonly Replica[],
  from: Replica,
  rttMs: (region: RegionName) => number,
): readonly Replica[] {
  const distance = (replica: Replica): number => {
    if (replica.store === from.store) return -2;
    if (replica.region === from.region) return -1;
    const ms = rttMs(replica.region);
    return ms >= 0 ? ms : Infinity;
  };
  return sortFew(
    [...replicas],
    (one, other) => compareDistances(distance(one), distance(other)) || compareKeys(one.region, other.region),
  );
}

/** Compares without subtracting, because distances can be infinite, and Infinity - Infinity is NaN. */
function compareDistances(left: number, right: number): number {
  if (left === right) return 0;
  return left < right ? -1 : 1;
}

/** The smallest majority of `count` replicas. Any two majorities have a replica in common. */
export function majoritySize(count: number): number {
  return Math.floor(count / 2) + 1;
}

/** Whether any two of these replicas are in the same region. */
export function anyTwoShareRegion(replicas: readonly Replica[]): boolean {
  return replicas.some(({ region }, at) => replicas.findIndex((other) => other.region === region) < at);
}

/** The distinct regions of the members. */
export function regionsOf<Region>(members: readonly { readonly region: Region }[]): Region[] {
  return [...new Set(members.map(({ region }) => region))];
}
