import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { vector } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it, vi } from 'vitest';
import { replicasOn } from '../store/catalog/replicas.testing.ts';
import { stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { onStore } from '../store/store.testing.ts';
import { recordLostMajority } from './lost-majority.ts';

/** The disks of us and eu were replaced, and ap remembers the former one of us. */
const REPLACED = {
  empty: ['eu'],
  knownAs: 'us.old',
  holders: ['us', 'eu', 'ap'],
  voters: [] as string[],
  isCorrupt: false,
  isBootstrapped: false,
  haveReported: true,
  reportedAtMs: Number.POSITIVE_INFINITY,
};
type Situation = Partial<typeof REPLACED>;

async function lossesOf(situation: Situation) {
  const given = { ...REPLACED, ...situation };
  const [recordDetectedLoss, save] = [vi.fn(), vi.fn()];
  const peerOf = (storeName: string) => ({
    storeName,
    lacksFormerData: given.empty.includes(storeName),
    reportedAtMs: given.reportedAtMs,
    claims: vector({ [given.knownAs]: 1, 'ap.a': 1 }),
    ...(given.haveReported && { layout: {} }),
  });
  const context = stub<NodeContext>({
    self: { store: 'us' },
    store: { id: 'us.new', positions: { has: (id) => id === 'us.renamed' } },
    incompleteStores: { ids: () => [], has: () => false },
    losses: { recordDetectedLoss, save, isStoreFenced: () => false },
    appliedSequences: { claims: () => vector({}) },
    lostKeys: { salvage: { stage: 'filling' } },
    bootstrap: { isBootstrapped: () => given.isBootstrapped, isNeverBootstrapped: !given.isCorrupt },
    peers: {
      all: () => ['eu', 'ap'].map(peerOf),
      otherStores: () => [['eu'], ['ap']],
      bestNodeOfStore: peerOf,
      isLive: () => true,
      isRetired: () => false,
    },
    catalog: {
      retainedNamespaces: () => [{ id: 'locks' }],
      quorum: () => ({}),
      voters: replicasOn('us', 'eu', 'ap'),
      replicasOfPartition: () => replicasOn(...given.holders),
      layout: { latest: { regions: [{ stores: given.voters.map((name) => ({ name })) }] } },
    },
  });
  await onStore(({ clock }) => recordLostMajority({ ...context, clock }));
  expect(save).toHaveBeenCalledOnce();
  return recordDetectedLoss.mock.lastCall;
}

describe('a store that is being bootstrapped', () => {
  const forgotten = { knownAs: 'us.new', voters: ['us', 'eu', 'ap'] };

  it.each<[string, Situation]>([
    ['a peer knows its former disk', {}],
    ['it was corrupted', { knownAs: 'us.new', isCorrupt: true }],
    ['the layout needed the vote of an empty store', forgotten],
  ])('records that a majority is lost if %s', async (_name, situation) => {
    expect(await lossesOf(situation)).toEqual([
      ['us', 'eu'],
      [CATALOG_NAMESPACE, 'locks'],
    ]);
  });

  it('records only the namespaces of which it was part of the lost majority', async () => {
    expect(await lossesOf({ empty: [], holders: ['us'] })).toEqual([['us'], ['locks']]);
    expect((await lossesOf({ holders: ['eu'] }))?.[1]).toEqual([CATALOG_NAMESPACE]);
  });

  it.each<[string, Situation]>([
    ['it alone is empty', { empty: [] }],
    ['it has its data', { isBootstrapped: true }],
    ['the cluster is new', { knownAs: 'us.new' }],
    ['its disk has only changed its id', { knownAs: 'us.renamed' }],
    ['just half of the voters are empty', { ...forgotten, voters: ['us', 'ap'] }],
    ['it knows which keys the corruption took', { empty: [], holders: ['us'], isCorrupt: true }],
  ])('records no loss if %s', async (_name, situation) => {
    expect(await lossesOf(situation)).toBeUndefined();
  });

  it.each<[string, Situation]>([
    ['missing', { haveReported: false }],
    ['old', { ...forgotten, reportedAtMs: -1 }],
  ])('decides nothing while reports are %s', (_name, situation) =>
    expect(lossesOf(situation)).rejects.toThrow('have not reported yet'),
  );
});

describe('a store whose only other copy of some keys may be incomplete', () => {
  const REFILL = {
    currentUpTo: 5 as number | undefined,
    incomplete: ['us.a'],
    holders: ['us', 'eu'],
    retired: ['eu'],
    live: [] as string[],
    isEuBootstrapped: true,
  };
  const newDisk = { currentUpTo: undefined, retired: [], incomplete: ['eu.a'] };

  it.each<[string, Partial<typeof REFILL>, string[] | undefined]>([
    ['it is refilled while the other replica is retired', {}, ['us', 'eu']],
    ['the retired replica is running', { live: ['eu'] }, undefined],
    ['the other replica is only down', { retired: [] }, undefined],
    ['a third replica has the keys', { holders: ['us', 'eu', 'ap'] }, undefined],
    ['the keys never had another replica', { holders: ['us'] }, undefined],
    ['it is empty and the other replica is incomplete', newDisk, ['us', 'eu']],
    ['the other is being refilled', { ...newDisk, incomplete: ['eu.old'], isEuBootstrapped: false }, ['us', 'eu']],
    ['the other has been refilled', { ...newDisk, incomplete: ['eu.old'] }, undefined],
    [
      'the other is bootstrapping, but lost no rows',
      { ...newDisk, incomplete: [], isEuBootstrapped: false },
      undefined,
    ],
    ['the incomplete store is not a replica', { ...newDisk, incomplete: ['ap.a'], retired: ['eu'] }, undefined],
  ])('decides whether keys are lost if %s', async (_name, situation, stores) => {
    const {
      currentUpTo: refillStartSequence,
      incomplete,
      holders,
      retired,
      live,
      isEuBootstrapped,
    } = { ...REFILL, ...situation };
    const recordDetectedLoss = vi.fn();
    const peerOf = (storeName: string) => ({
      storeName,
      storeId: `${storeName}.a`,
      isBootstrapped: storeName !== 'eu' || isEuBootstrapped,
    });
    await recordLostMajority(
      stub<NodeContext>({
        self: { store: 'us' },
        store: { id: 'us.new' },
        incompleteStores: { ids: () => incomplete, has: (id) => incomplete.includes(id ?? '') },
        losses: { recordDetectedLoss, save: async () => {} },
        appliedSequences: { claims: () => vector({}) },
        lostKeys: {},
        bootstrap: {
          isBootstrapped: () => false,
          isNeverBootstrapped: refillStartSequence === undefined,
          refillStartSequence,
        },
        peers: {
          all: () => [],
          otherStores: () => [['eu'], ['ap']],
          bestNodeOfStore: peerOf,
          isStoreLive: (name) => live.includes(name),
        },
        catalog: {
          retainedNamespaces: () => [{ id: 'carts' }],
          quorum: () => ({}),
          voters: replicasOn('us', 'eu', 'ap', 'sa'),
          replicasOfPartition: () => replicasOn(...holders),
          layout: { isRetiredAndAway: (name) => retired.includes(name) },
        },
      }),
    );
    expect(recordDetectedLoss.mock.calls).toEqual(stores ? [[stores, ['carts']]] : []);
  });
});
