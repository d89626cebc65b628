import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { ALL_PARTITIONS } from '@meridian/core/cluster/placement/partition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { majorityQuorum } from '@meridian/core/cluster/placement/quorum';
import { expect, it } from 'vitest';
import { xxh3Hashes } from '../../../adapters/system/xxh3-hashes.ts';
import { WELL } from '../../cluster/grade.ts';
import { layoutOf, optionsOf } from '../../cluster.testing.ts';
import type { Level } from '../../service/request.ts';
import { stub } from '../../store/context.testing.ts';
import { storesToAsk } from './listed-stores.ts';

const layout = layoutOf({ us: 3, eu: 1, ap: 1 });
const table = new PlacementTable(layout, xxh3Hashes.text);
const SHOP = { placement: { us: 2, eu: 1 } } as unknown as Namespace;

/** The stores that ap-1 asks, which is nearer to us than to eu. */
function askedWith(level: Level, down: readonly string[], empty: readonly string[] = []): readonly string[] {
  const context = {
    self: { region: 'ap', store: 'ap-1' },
    placement: table,
    incompleteStores: { ids: () => [] },
    catalog: {
      replicaListsIn: () => [...new Set(ALL_PARTITIONS.map((at) => table.replicas(SHOP.placement, at)))],
      quorum: () => majorityQuorum(3),
    },
    peers: {
      ownHealth: { links: WELL },
      rttMs: (region: string) => (region === 'us' ? 100 : 200),
      recentGradeOf: () => WELL,
      isStoreLive: (store: string) => !down.includes(store),
      bestNodeOfStore: (store: string) => ({ isServing: true, isBootstrapped: !empty.includes(store) }),
    },
  };
  return storesToAsk(context as never, { namespace: SHOP }, optionsOf({ level }));
}

it('asks the nearest replicas of each partition, and an incomplete store only as the last resort', () => {
  expect(askedWith('eventual', ['us-1'])).toEqual(['us-2', 'us-3']);
  expect(askedWith('eventual', ['us-1'], ['us-2'])).toEqual(['us-3', 'eu-1']);
  expect(askedWith('eventual', ['us-1', 'eu-1'], ['us-2'])).toEqual(['us-2', 'us-3']);
  expect(() => askedWith('eventual', ['us-1', 'us-2', 'eu-1'])).toThrow(
    expect.objectContaining({ code: 'REPLICA_UNAVAILABLE' }),
  );
});

it('needs a majority for every key at level quorum', () => {
  expect(askedWith('quorum', ['us-1'])).toEqual(['us-2', 'us-3', 'eu-1']);
  expect(() => askedWith('quorum', ['us-1', 'us-2'])).toThrow(expect.objectContaining({ code: 'QUORUM_UNAVAILABLE' }));
});

const AT_US_1 = { isReadable: true, isBootstrapped: true, isChanging: false, notServing: '', failed: '' };

it.each<[string, Level, Partial<typeof AT_US_1>, string[]]>([
  ['asks its own store', 'eventual', {}, ['us-1']],
  ['avoids its own store if that is unreadable', 'eventual', { isReadable: false }, ['eu-1']],
  [
    'prefers a store that is not serving to its own incomplete one',
    'eventual',
    { isReadable: false, isBootstrapped: false, notServing: 'eu-1', failed: 'ap-1' },
    ['eu-1'],
  ],
  ['avoids a peer that is not serving', 'eventual', { failed: 'us-1', notServing: 'eu-1' }, ['ap-1']],
  [
    'asks the healthy stores of the region during a layout change',
    'eventual',
    { isChanging: true, notServing: 'us-3' },
    ['us-1', 'us-2'],
  ],
  ['asks only replicas', 'quorum', {}, ['us-1', 'eu-1', 'ap-1']],
  ['does not count its own store while that is bootstrapping', 'quorum', { isBootstrapped: false }, ['eu-1', 'ap-1']],
])('a replica %s', (_name, level, given, expected) => {
  const { isReadable, isBootstrapped, isChanging, notServing, failed } = { ...AT_US_1, ...given };
  const replicas = ['us', 'eu', 'ap'].map((region) => ({ region, store: `${region}-1` }));
  const context = {
    self: { region: 'us', store: 'us-1' },
    placement: table,
    status: { isStoreReadable: isReadable },
    bootstrap: { isBootstrapped: () => isBootstrapped },
    incompleteStores: { ids: () => [] },
    catalog: {
      layoutChange: isChanging ? {} : undefined,
      replicaListsIn: () => [replicas],
      quorum: () => majorityQuorum(3),
    },
    peers: {
      ownHealth: { links: WELL },
      rttMs: (region: string) => (region === 'eu' ? 100 : 200),
      recentGradeOf: () => WELL,
      isStoreLive: () => true,
      bestNodeOfStore: (store: string) => ({ isServing: store !== notServing, isBootstrapped: true }),
    },
  };
  const namespace = { placement: { us: 1, eu: 1, ap: 1 } } as unknown as Namespace;
  expect(storesToAsk(stub(context), { namespace }, optionsOf({ level }), new Set([failed as never]))).toEqual(expected);
});
