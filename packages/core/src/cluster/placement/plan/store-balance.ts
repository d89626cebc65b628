// Estimates how evenly a layout spreads data over the stores of each region.

import type { Coroutine } from '../../../base/coroutine.ts';
import type { RegionName, StoreName } from '../../../base/ids.ts';
import type { PlacementTable } from '../placement-table.ts';
import { addToStoreSize, type DataSize, type PlacementGroup, roundSize, ZERO_SIZE } from './placement-groups.ts';

export interface StoreLoad extends DataSize {
  readonly name: StoreName;
}

export interface RegionBalance {
  readonly stores: readonly StoreLoad[];
  /** How far the fullest store exceeds its capacity share: 0.05 is 5%. 0 if there is no data. */
  readonly aboveShare: number;
}

/**
 * Estimates how each region's data is spread over its stores. Leftover copies of partitions that have
 * moved to another store are not counted.
 */
export function* estimateBalance(
  table: PlacementTable,
  groups: readonly PlacementGroup[],
): Coroutine<ReadonlyMap<RegionName, RegionBalance>> {
  const loads = new Map<StoreName, DataSize>();
  for (const { placement, partitions, sizePerPartition: size } of groups) {
    for (const partition of partitions)
      for (const { store } of table.replicas(placement, partition)) addToStoreSize(loads, store, size);
    yield;
  }
  const loadOf = (store: StoreName): DataSize => loads.get(store) ?? ZERO_SIZE;
  return new Map(
    table.layout.regions.map(({ name: region, stores }) => {
      const capacity = stores.reduce((sum, store) => sum + store.capacity, 0);
      const total = stores.reduce((sum, { name }) => sum + loadOf(name).bytes, 0);
      const excessFractions = stores.map((store) => {
        const share = (total * store.capacity) / capacity;
        return share === 0 ? 0 : loadOf(store.name).bytes / share - 1;
      });
      const balance = {
        stores: stores.map(({ name }) => ({ name, ...roundSize(loadOf(name)) })),
        aboveShare: Math.max(0, ...excessFractions),
      };
      return [region, balance];
    }),
  );
}
