import { ALL_PARTITIONS as ALL } from '@meridian/core/cluster/placement/partition';
import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { listPartitionsByStore } from './region-rings.ts';

it('names one owner per region, and only the stores that a layout change affects as moving', () => {
  const stores = ['kept', 'old', 'new'].map((name) => ({ name, region: 'us' }));
  const replicasOfPartition = (_namespace: unknown, _partition: unknown, side: unknown) =>
    ['kept', side === 'before' ? 'old' : 'new'].map((store) => ({ store, region: 'us' }));
  const { regions } = listPartitionsByStore(
    stub({ catalog: { replicasOfPartition }, placement: { layout: { regions: [{ stores }] } } }),
    stub({}),
  );
  expect(regions[0]?.stores).toEqual([
    { name: 'kept', owned: ALL, held: ALL, arriving: [], leaving: [] },
    { name: 'old', owned: [], held: [], arriving: [], leaving: ALL },
    { name: 'new', owned: [], held: ALL, arriving: ALL, leaving: [] },
  ]);
});
