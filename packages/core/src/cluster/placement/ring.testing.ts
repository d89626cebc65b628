import * as fc from 'fast-check';
import { expect } from 'vitest';
import { runToCompletion } from '../../base/coroutine.ts';
import type { RegionName, StoreName } from '../../base/ids.ts';
import type { LayoutStore } from './layout.ts';
import { PARTITIONS, type Partition } from './partition.ts';
import * as ring from './ring.ts';
import { chooseReplicas, type Ring } from './ring.ts';
import { BALANCE_TOLERANCE } from './token-counts.ts';

export const buildRing = (...args: Parameters<typeof ring.buildRing>): Ring => runToCompletion(ring.buildRing(...args));
export const changeRing = (...args: Parameters<typeof ring.changeRing>): Ring =>
  runToCompletion(ring.changeRing(...args));

const partitions = Array.from({ length: PARTITIONS }, (_, at) => at as Partition);

export function storeOf(name: string, capacity: number): LayoutStore {
  return { name: name as StoreName, region: 'us-east' as RegionName, capacity };
}

/** Fractional capacities that differ a lot. */
export const unevenCapacity = fc.double({ min: 0.001, max: 1000, noNaN: true });

/** Up to 16 stores, by default with capacities from 1 to 4. */
export const stores = (minLength: number, capacity: fc.Arbitrary<number> = fc.integer({ min: 1, max: 4 })) =>
  fc
    .uniqueArray(fc.tuple(fc.string({ minLength: 1, maxLength: 12 }), capacity), {
      minLength,
      maxLength: 16,
      selector: ([name]) => name,
      size: 'max',
    })
    .map((drawn) => drawn.map(([name, each]) => storeOf(name, each)));

/** The number of partitions that matches its capacity. May be fractional. */
export function shareOf(store: LayoutStore, all: readonly LayoutStore[]): number {
  return (PARTITIONS * store.capacity) / all.reduce((sum, { capacity }) => sum + capacity, 0);
}

/** The number of partitions whose first replica differs. */
export function movedBetween(before: Ring, after: Ring): number {
  return partitions.filter((partition) => before.tokens[partition] !== after.tokens[partition]).length;
}

export function tokensOf(ring: Ring, { name }: LayoutStore): number {
  return ring.tokens.filter((owner) => owner === name).length;
}

/** Expects that each store has its share within 5%, or within one partition. */
export function expectBalance(ring: Ring, all: readonly LayoutStore[]): void {
  for (const store of all) {
    const share = shareOf(store, all);
    expect(Math.abs(tokensOf(ring, store) - share)).toBeLessThanOrEqual(Math.max(share * BALANCE_TOLERANCE, 1) + 1e-9);
  }
}

/** For stores of equal capacity: expects that each is in equally many replica lists, within 20%. */
export function expectBalancedLists(ring: Ring, replicas: number): void {
  const lists = partitions.flatMap((partition) => chooseReplicas(ring, partition, replicas));
  for (const name of ring.stores) {
    const load = lists.filter((holder) => holder === name).length / ((PARTITIONS * replicas) / ring.stores.length);
    expect(Math.abs(load - 1)).toBeLessThanOrEqual(0.2);
  }
}
