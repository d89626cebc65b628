import type { StoreName } from '../../ids.ts';
import type { PlacedRegion } from '../layout.ts';
import { nextVersion } from './continued-layout.ts';

/**
 * New nodes learn of the running layout from those that stay, because their cluster files name no others. By "joined", a new store knows that
 * it must not begin a cluster of its own with other new ones. `retired`: stores that have not come back. A change of the layout does not wait
 * for these, so a new store with such a name would serve requests before it has the data.
 */
export function problemsOfNewStores(
  before: readonly PlacedRegion[],
  after: readonly PlacedRegion[],
  retired: readonly StoreName[],
): readonly string[] {
  const known = new Set(before.flatMap(({ stores }) => stores.map(({ name }) => name)));
  const stores = after.flatMap((region) => region.stores);
  if (!stores.some(({ name }) => known.has(name)))
    return ['The new layout keeps none of the present stores. Replace them in two steps.'];
  const next = nextVersion([...before, ...after]);
  return stores
    .filter(({ name }) => !known.has(name))
    .flatMap(({ name, joined = 1 }) => {
      if (retired.includes(name)) return [`A store called ${name} was retired. Give the new one another name.`];
      if (joined > 1) return [];
      return [
        `The store ${name} is new: give it "joined: ${next}" in the cluster file, so that it waits for the cluster.`,
      ];
    });
}
