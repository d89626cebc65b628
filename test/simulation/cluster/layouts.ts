import type { NodeName, RegionName, StoreName } from '@meridian/core/base/ids';
import type { Layout, LayoutRegion } from '@meridian/core/cluster/placement/layout';

/** `shared`: all nodes of the region use one store. */
export type RegionPlan = readonly [name: string, nodes: number, store?: 'shared'];

export function layoutOf(regions: readonly RegionPlan[]): Layout {
  return { version: 1, cluster: 'simulated', regions: regions.map(regionOf) };
}

/** Gives the stores of a region these zones, in their order. */
export function withZones(layout: Layout, name: string, zones: readonly string[]): Layout {
  const zoned = (region: LayoutRegion) => region.stores.map((store, at) => ({ ...store, zone: zones[at] }));
  return {
    ...layout,
    regions: layout.regions.map((region) => (region.name === name ? { ...region, stores: zoned(region) } : region)),
  };
}

function regionOf([name, nodes, isShared]: RegionPlan): LayoutRegion {
  const regionName = name as RegionName;
  const names = Array.from({ length: nodes }, (_none, at) => `${name}-${at + 1}`);
  const stores = isShared ? names.slice(0, 1) : names;
  return {
    name: regionName,
    latitude: 0,
    longitude: 0,
    stores: stores.map((store) => ({ name: store as StoreName, region: regionName, capacity: 1 })),
    nodes: names.map((node) => ({
      name: node as NodeName,
      region: regionName,
      store: (isShared ? names[0] : node) as StoreName,
      http: '-',
      peer: '-',
    })),
  };
}

/** Three or five regions. Some seeds have two stores in the first, and some a shared store in the second. */
export function layoutFor(seed: number): Layout {
  const further = seed % 5 === 0 ? ['sa-east', 'af-south'] : [];
  return layoutOf([
    ['us-east', seed % 3 === 0 ? 2 : 1],
    seed % 4 === 2 ? ['eu-central', seed % 8 === 2 ? 2 : 3, 'shared'] : ['eu-central', 1],
    ...['ap-northeast', ...further].map((region): RegionPlan => [region, 1]),
  ]);
}
