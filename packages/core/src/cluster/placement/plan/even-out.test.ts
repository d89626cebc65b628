import { describe, expect, it } from 'vitest';
import { runToCompletion } from '../../../base/coroutine.ts';
import { testHash } from '../hash.testing.ts';
import { type LayoutRegion, layoutFingerprint } from '../layout.ts';
import { ALL_PARTITIONS } from '../partition.ts';
import { PlacementTable } from '../placement-table.ts';
import { REBALANCE_TOLERANCE, rebalanceRegions } from './even-out.ts';
import { regionOf, tableOf } from './layout.testing.ts';
import type { PlacementGroup } from './placement-groups.ts';
import { findStoreHistoryProblems } from './ring-history-check.ts';
import { estimateBalance } from './store-balance.ts';

const KEYS_EACH = 100;

function groupOf(replicas: number): PlacementGroup {
  return {
    placement: { us: replicas },
    names: ['default'],
    partitions: ALL_PARTITIONS,
    sizePerPartition: { keys: KEYS_EACH, bytes: KEYS_EACH * 100 },
  };
}

function regionWith(capacities: readonly number[]): LayoutRegion {
  const region = regionOf(
    'us',
    capacities.map((_capacity, at) => `us-${at}`),
  );
  return { ...region, stores: region.stores.map((store, at) => ({ ...store, capacity: capacities[at] ?? 1 })) };
}

function evened(table: PlacementTable, group: PlacementGroup): readonly LayoutRegion[] {
  return runToCompletion(rebalanceRegions(table, [group], testHash));
}

/** How far the fullest and the emptiest store are from their shares. */
function unevenness(table: PlacementTable, group: PlacementGroup): number {
  const [region] = table.layout.regions;
  const stores = runToCompletion(estimateBalance(table, [group])).get(region!.name)?.stores ?? [];
  const total = stores.reduce((sum, { bytes }) => sum + bytes, 0);
  const capacities = region!.stores.reduce((sum, { capacity }) => sum + capacity, 0);
  const shares = region!.stores.map(({ capacity }) => (total * capacity) / capacities);
  return Math.max(...stores.map(({ bytes }, at) => Math.abs(bytes / shares[at]! - 1)));
}

describe('evening out the stores of a region', () => {
  it.each([
    [Array(8).fill(1), 2],
    [Array(16).fill(1), 3],
    [[1, 2, 1, 2, 1, 2], 2],
    [[1, 2, 1], 2],
  ])('brings capacities %j with %i replicas within 5%%', (capacities: readonly number[], replicas) => {
    const before = tableOf(regionWith(capacities));
    const group = groupOf(replicas);
    expect(unevenness(before, group)).toBeGreaterThan(REBALANCE_TOLERANCE);
    const regions = evened(before, group);
    expect(findStoreHistoryProblems(before.layout.regions, regions)).toEqual([]);
    // As a node computes it that has only the history.
    const after = new PlacementTable({ ...before.layout, regions }, testHash);
    expect(unevenness(after, group)).toBeLessThanOrEqual(REBALANCE_TOLERANCE);
    expect(layoutFingerprint({ regions: evened(after, group) })).toBe(layoutFingerprint({ regions }));
  });

  it('leaves stores as they are that are even, that cannot be, or that have no data', { tags: 'ci' }, () => {
    const fingerprintsOf = (capacities: readonly number[], group: PlacementGroup) => {
      const table = tableOf(regionWith(capacities));
      return [table.layout, { regions: evened(table, group) }].map(layoutFingerprint);
    };
    const empty = { ...groupOf(2), sizePerPartition: { keys: 0, bytes: 0 } };
    for (const [capacities, group] of [
      [[1, 1, 1], groupOf(1)],
      [[1, 3], groupOf(2)],
      [Array(8).fill(1), empty],
    ] as const) {
      const [before, after] = fingerprintsOf(capacities, group);
      expect(after).toBe(before);
    }
  });
});
