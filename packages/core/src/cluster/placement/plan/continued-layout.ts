import type { FormerStore, LayoutStore, PlacedRegion } from '../layout.ts';

/**
 * Builds the next layout from the regions and stores that an operator requests. It carries over the history of
 * when each store was added or removed (`joined`, `formerStores`), and adds the new changes. A requested history is
 * ignored. Hash rings are computed by replaying the history, so continuing it moves the least data.
 */
export function withStoreHistory<Region extends PlacedRegion>(
  currentRegions: readonly PlacedRegion[],
  requestedRegions: readonly Region[],
): readonly Region[] {
  const newVersion = nextLayoutVersion(currentRegions);
  return requestedRegions.map((region) => {
    const currentRegion = currentRegions.find(({ name }) => name === region.name);
    const currentStores = new Map(currentRegion?.stores.map((store) => [store.name, store]));
    const stores = region.stores.map((store): LayoutStore => {
      const currentStore = currentStores.get(store.name);
      if (!currentStore || !hasSameWeight(currentStore, store)) return { ...store, joined: newVersion };
      return currentStore.zone === store.zone ? currentStore : { ...currentStore, zone: store.zone };
    });
    const unchangedNames = new Set(stores.filter(({ joined }) => joined !== newVersion).map(({ name }) => name));
    const removedOrResized = currentRegion?.stores.filter(({ name }) => !unchangedNames.has(name)) ?? [];
    const formerStores: FormerStore[] = [
      ...(currentRegion?.formerStores ?? []),
      ...removedOrResized.map((store) => ({ ...store, left: newVersion })),
    ];
    return { ...region, stores, formerStores };
  });
}

/**
 * The number for the next version of the layout. Each store records the version in which it was added (`joined`) or removed (`left`), and
 * the result is one above the highest such number in these regions.
 */
export function nextLayoutVersion(regions: readonly PlacedRegion[]): number {
  const versions = regions.flatMap(({ stores, formerStores = [] }) => [
    ...stores.map(({ joined = 1 }) => joined),
    ...formerStores.map(({ left }) => left),
  ]);
  return Math.max(0, ...versions) + 1;
}

/**
 * Whether a request leaves the weight of an existing store unchanged: both its capacity and its tuning factor,
 * `correction`. A request that omits the factor keeps the existing one.
 */
function hasSameWeight(
  currentStore: LayoutStore,
  { capacity, correction = currentStore.correction }: LayoutStore,
): boolean {
  return currentStore.capacity === capacity && (currentStore.correction ?? 1) === (correction ?? 1);
}
