import type { RegionName, StoreName } from '../../../base/ids.ts';
import { testHash } from '../hash.testing.ts';
import type { FormerStore, LayoutRegion, LayoutStore } from '../layout.ts';
import { PlacementTable } from '../placement-table.ts';

/** A region of stores with these names. The part after `@`, if any, is the version that added the store. */
export function regionOf(region: string, names: readonly string[], former: readonly string[] = []): LayoutRegion {
  const name = region as RegionName;
  const storeOf = (text: string): LayoutStore => {
    const [store, joined = '1'] = text.split('@');
    return { name: store as StoreName, region: name, capacity: 1, joined: Number(joined) };
  };
  // `us-2@1-3`: from version 1 until before version 3.
  const formerOf = (text: string): FormerStore => {
    const [stay = '', left] = text.split(/-(?=\d+$)/);
    return { ...storeOf(stay), left: Number(left) };
  };
  return {
    name,
    latitude: 0,
    longitude: 0,
    nodes: [],
    stores: names.map(storeOf),
    formerStores: former.map(formerOf),
  };
}

export function tableOf(...regions: readonly LayoutRegion[]): PlacementTable {
  return new PlacementTable({ version: 1, cluster: 'test', regions }, testHash);
}
