import { expect, it } from 'vitest';
import { ALL_PARTITIONS } from '../partition.ts';
import { regionOf, tableOf } from './layout.testing.ts';
import { ZERO_SIZE } from './placement-groups.ts';
import { assessZoneOutages } from './zone-losses.ts';

it('says for each zone which namespaces become slower without it, lose their majority, or lose all replicas', () => {
  const us = regionOf('us', ['us-1', 'us-2', 'us-3']);
  const stores = us.stores.map((store, at) => ({ ...store, zone: at < 2 ? 'large' : 'small' }));
  const table = tableOf({ ...us, stores }, regionOf('eu', ['eu-1', 'eu-2']));
  const placements = { once: { us: 1 }, thrice: { us: 3 }, spread: { us: 3, eu: 2 }, abroad: { eu: 1 } };
  const groups = Object.entries(placements).map(([name, placement]) => ({
    names: [name],
    placement,
    partitions: ALL_PARTITIONS,
    sizePerPartition: ZERO_SIZE,
  }));
  expect(assessZoneOutages(table, groups)).toEqual([
    {
      region: 'us',
      zone: 'large',
      slower: ['once', 'thrice', 'spread'],
      withoutMajority: ['once', 'thrice'],
      withoutReplica: ['once'],
    },
    { region: 'us', zone: 'small', slower: ['once'], withoutMajority: ['once'], withoutReplica: ['once'] },
  ]);
});
