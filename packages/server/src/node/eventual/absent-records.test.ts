import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling, vector } from '@meridian/core/record/entries/record.testing';
import { expect, it, vi } from 'vitest';
import { putRow, storedKey, stub } from '../store/context.testing.ts';
import { RemovedSummaries, readUntracedRemovalAtMs } from '../store/metadata/removed-summaries.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
import { AbsentRecords } from './absent-records.ts';

const key = storedKey('a');
const WELL = { isHeld: true, isArriving: false, isBootstrapped: true };

/** `during` changes the facts while the store is read. */
function absentAt({ store, clock }: StoreAlone, before = {}, during = {}): AbsentRecords {
  const facts = { ...WELL, ...before };
  const readAllBytes = async () => {
    Object.assign(facts, during);
    return [await store.get(key)];
  };
  return new AbsentRecords(
    stub({
      store,
      clusterClock: clock,
      storeChunks: { onRemoved: () => {} },
      appliedSequences: { claimsIncludingOwn: () => vector({ 'eu.a': 1 }) },
      localStore: { readAllBytes, update: store.update.bind(store), removedSummaries: new RemovedSummaries() },
      catalog: { isHeldHere: () => facts.isHeld, mayLackAfterLayoutChange: () => facts.isArriving },
      status: statusWith(() => ({ isBootstrapped: facts.isBootstrapped })),
    }),
  );
}

it.each([
  ['it is a bootstrapped replica', true, {}, {}],
  ['it does not hold the key', false, { isHeld: false }, {}],
  ['the key was still moving to it', false, { isArriving: true }, { isArriving: false }],
  ['it was bootstrapped only during the read', false, { isBootstrapped: false }, { isBootstrapped: true }],
  ['it must be bootstrapped again', false, {}, { isBootstrapped: false }],
])('a store without a key lets a peer remove it if %s: %s', (_name, expected, before, during) =>
  onStore(async (alone) => {
    const { claims, areAbsent } = await absentAt(alone, before, during).onCall({ kind: 'absent', keys: [key] });
    expect(claims.size > 0 && areAbsent[0]).toBe(expected);
  }),
);

it.each([
  ['a value that the peer has had', true, sibling(dot('eu.a', 1))],
  ['a value that the peer never had', false, sibling(dot('eu.a', 2))],
  ['a tombstone, which a backup may still need', false, sibling(dot('eu.a', 1), 1, { body: null })],
])('a store removes %s, and then needs a full backup: %s', (_name, isRemoved, held) =>
  onStore(async (alone) => {
    const { store } = alone;
    await putRow(store, key, encodeRecord(record([held])));
    await absentAt(alone).remove([key], vector({ 'eu.a': 1 }));
    expect([!(await store.get(key)), readUntracedRemovalAtMs(store) > 0]).toEqual([isRemoved, isRemoved]);
  }),
);

it.each([
  [['lacks it', 'lacks it'], true],
  [['lacks it', 'has it'], false],
  [['has it', 'lacks it'], false],
  [['has lost rows'], false],
  [['has lost rows', 'lacks it'], true],
  [['is bootstrapping', 'lacks it'], true],
  [['is no replica', 'lacks it'], true],
])('after a copy from stores of which each %j, a value is removed: %s', async (sources, isRemoved) => {
  const update = vi.fn().mockResolvedValue(new Set());
  const call = async (source: string) => ({
    storeId: source,
    claims: vector(source === 'is bootstrapping' ? {} : { 'eu.a': 1 }),
    areAbsent: [source === 'lacks it' || source === 'has lost rows'],
  });
  const absent = new AbsentRecords(
    stub({
      calls: { call: call as never },
      localStore: { update },
      storeChunks: { onRemoved: () => {} },
      incompleteStores: { has: (id) => id === 'has lost rows' },
      catalog: { replicas: () => sources.flatMap((store) => (store === 'is no replica' ? [] : { store })) },
    }),
  );
  await absent.removeIfGoneAtSources(stub(sources.map((name) => ({ node: name, storeName: name }))), [key], stub({}));
  expect(update.mock.calls.length > 0).toBe(isRemoved);
});
