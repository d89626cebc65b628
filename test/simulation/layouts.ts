import type { NodeName, RegionName, StoreName } from '@meridian/core/ids';
import type { Layout, LayoutRegion } from '@meridian/core/placement/layout';

/** `shared`: all nodes of the region use one store. */
export type RegionPlan = readonly [name: string, nodes: number, store?: 'shared'];

export function layoutOf(regions: readonly RegionPlan[]): Layout {
  return { version: 1, cluster: 'simulated', regions: regions.map(regionOf) };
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
