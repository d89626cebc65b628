import type { FormerStore, LayoutStore, PlacedRegion } from '../layout.ts';

/**
 * Builds the next layout from the regions and stores that an operator requests. It carries over from `before` the history of
 * when each store was added or removed (`joined`, `formerStores`), and adds the new changes. Any history in `wanted` is
 * ignored. Hash rings are computed by replaying the history, so continuing it moves the least data.
 */
export function continuedLayout<Region extends PlacedRegion>(
  before: readonly PlacedRegion[],
  wanted: readonly Region[],
): readonly Region[] {
  const next = nextVersion(before);
  return wanted.map((region) => {
    const former = before.find(({ name }) => name === region.name);
    const present = new Map(former?.stores.map((store) => [store.name, store]));
    const stores = region.stores.map((store): LayoutStore => {
      const known = present.get(store.name);
      if (!known || !hasSameWeight(known, store)) return { ...store, joined: next };
      return known.zone === store.zone ? known : { ...known, zone: store.zone };
    });
    const staying = new Set(stores.filter(({ joined }) => joined !== next).map(({ name }) => name));
    const left = former?.stores.filter(({ name }) => !staying.has(name)) ?? [];
    const formerStores: FormerStore[] = [
      ...(former?.formerStores ?? []),
      ...left.map((store) => ({ ...store, left: next })),
    ];
    return { ...region, stores, formerStores };
  });
}

/**
 * The number for the next version of the layout. Each store records the version in which it was added (`joined`) or removed (`left`), and
 * the result is one above the highest such number in these regions.
 */
export function nextVersion(regions: readonly PlacedRegion[]): number {
  const versions = regions.flatMap(({ stores, formerStores = [] }) => [
    ...stores.map(({ joined = 1 }) => joined),
    ...formerStores.map(({ left }) => left),
  ]);
  return Math.max(0, ...versions) + 1;
}

/**
 * Whether a request leaves the weight of the existing store `known` unchanged: both its capacity and its tuning factor, `correction`. A
 * request that omits the factor keeps the existing one.
 */
function hasSameWeight(known: LayoutStore, { capacity, correction = known.correction }: LayoutStore): boolean {
  return known.capacity === capacity && (known.correction ?? 1) === (correction ?? 1);
}
