import type { StoreName } from '../../../base/ids.ts';
import type { PlacedRegion } from '../layout.ts';
import { nextLayoutVersion } from './continued-layout.ts';

/**
 * Validates the stores that a layout change adds, and returns one message per problem.
 * - At least one existing store must remain. New nodes must learn the cluster's layout from an
 * existing node, and their cluster files list only the nodes of the new layout.
 * - A new store's "joined", the layout version that adds it, must be above 1. The store then waits for the existing
 * cluster, instead of forming a separate cluster with the other new stores.
 * - A new store must not reuse the name of a `retired` (lost) store that has not returned. A layout change does
 * not wait for retired stores, so the new store would serve requests before it has the data.
 */
export function findNewStoreProblems(
  before: readonly PlacedRegion[],
  after: readonly PlacedRegion[],
  retired: readonly StoreName[],
): readonly string[] {
  const existingNames = new Set(before.flatMap(({ stores }) => stores.map(({ name }) => name)));
  const stores = after.flatMap((region) => region.stores);
  if (!stores.some(({ name }) => existingNames.has(name)))
    return [
      'The new layout keeps none of the current stores. Use two layout changes: first add the new stores, then remove the old stores.',
    ];
  const newVersion = nextLayoutVersion([...before, ...after]);
  return stores
    .filter(({ name }) => !existingNames.has(name))
    .flatMap(({ name, joined = 1 }) => {
      if (retired.includes(name))
        return [`The name ${name} belongs to a retired store, and cannot be reused. Give the new store another name.`];
      if (joined > 1) return [];
      return [
        `The store ${name} is new: give it "joined: ${newVersion}" in the cluster file, so that it joins the existing cluster in that layout version.`,
      ];
    });
}
