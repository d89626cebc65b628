import { namespaceIdOf, type StoreName } from '@meridian/core/base/ids';
import { majorityQuorum } from '@meridian/core/cluster/placement/quorum';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import type { ProposerId } from '@meridian/core/consensus/paxos/ballot';
import { EMPTY_REGISTER } from '@meridian/core/consensus/paxos/register';
import { describe, expect, it, vi } from 'vitest';
import type { Store } from '../../ports/store.ts';
import { buildChosenValueRow } from '../namespaces/chosen-rows.ts';
import { replicasOn } from '../store/catalog/replicas.testing.ts';
import { putRow, storedKey, stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { readFloorForKey } from '../store/metadata/register-floors.ts';
import { RemovedRegisters } from '../store/metadata/removed-registers.ts';
import { RemovedSummaries, readUntracedRemovalAtMs } from '../store/metadata/removed-summaries.ts';
import { onStore } from '../store/store.testing.ts';
import { writtenValue } from '../strong/registers/registers.testing.ts';
import { adoptPeerRemovals } from './removed-elsewhere.ts';

const KEY = storedKey('lock');
const FLOOR = { round: 10, version: 3 };
const ballot = (round: number) => ({ round, proposer: 'us-1.aaaa/a' as ProposerId });
const register = (round: number, value = writtenValue(7)) => buildChosenValueRow(KEY, ballot(round), value).bytes;

/** Of the two other replicas, eu always lacks the register. */
interface Situation {
  readonly ap?: 'lacks' | 'holds' | 'claims nothing' | 'bootstraps' | 'is away';
  readonly row?: Uint8Array;
  readonly wasRetired?: boolean;
  readonly isBootstrapped?: boolean;
  readonly isOnlyReplica?: boolean;
  readonly writtenMeanwhile?: Uint8Array;
  readonly mayLack?: boolean;
}

async function learn(store: Store, { ap = 'lacks', row = register(5), mayLack = true, ...given }: Situation) {
  const stateOf = (name: string) => (name === 'ap' ? ap : 'lacks');
  const [addLoss, onRemoved] = [vi.fn(), vi.fn()];
  const removedRegisters = new RemovedRegisters();
  removedRegisters.add(store, namespaceIdOf(KEY), []);
  const context = stub<NodeContext>({
    self: { store: 'us' },
    bootstrap: { isBootstrapped: () => given.isBootstrapped ?? false },
    clusterClock: { wallMs: () => 1_234 },
    localStore: { removedSummaries: new RemovedSummaries(), removedRegisters },
    losses: { recordDetectedLoss: addLoss },
    incompleteStores: { has: () => false },
    lostKeys: { isUnrecoverable: () => given.isOnlyReplica ?? false },
    storeChunks: { onRemoved },
    catalog: {
      retainedNamespaces: () => [{ id: namespaceIdOf(KEY), mode: 'strong' }],
      replicas: () => replicasOn('us', 'eu', 'ap'),
      quorum: () => majorityQuorum(3),
      isHeldBy: () => true,
      layout: { wasRetired: (name: StoreName) => name === 'us' && given.wasRetired === true },
    },
    peers: {
      otherStores: () => [['eu'], ['ap']],
      bestNodeOfStore: (name) => ({ node: name, sequence: 1, isBootstrapped: stateOf(name) !== 'bootstraps' }),
      isStoreServing: (name) => stateOf(name) !== 'is away',
      findRejoiningNode: () => undefined,
    },
    calls: {
      call: async (node, _id, _timeout, call) => {
        const claims = new Map(stateOf(node) === 'claims nothing' ? [] : [['eu.a', 9]]);
        if (call.kind === 'removed') return { storeId: node, summaries: [{ floor: FLOOR, vector: claims }] };
        if (given.writtenMeanwhile) await putRow(store, KEY, given.writtenMeanwhile);
        return { storeId: node, claims, areAbsent: [stateOf(node) !== 'holds'] };
      },
    },
  });
  await putRow(store, KEY, row);
  await adoptPeerRemovals({ ...context, store }, () => mayLack);
  // The store cannot list what the others have removed.
  expect(removedRegisters.listForNamespace(namespaceIdOf(KEY))).toBeUndefined();
  return { isKept: (await store.getRow(KEY)) !== undefined, losses: addLoss.mock.calls, onRemoved };
}

describe('a store at the end of its bootstrap', () => {
  it('removes a register that the others lack, keeps its promise, and needs a full backup', () =>
    onStore(async ({ store }) => {
      const { onRemoved, ...outcome } = await learn(store, { row: register(12) });
      expect(outcome).toEqual({ isKept: false, losses: [] });
      expect(readFloorForKey(store, KEY)).toEqual({ round: 12, version: 7 });
      expect(readUntracedRemovalAtMs(store)).toBe(1_234);
      expect(onRemoved).toHaveBeenCalledWith([KEY]);
    }));

  it.each<[string, Situation]>([
    ['another replica holds', { ap: 'holds', wasRetired: true }],
    ['a bootstrapping replica lacks', { ap: 'bootstraps' }],
    ['has no other replica', { isOnlyReplica: true }],
    ['was written meanwhile', { writtenMeanwhile: register(13) }],
    ['its shared store already serves', { isBootstrapped: true }],
    ['is above the floor of the one that lacks it', { ap: 'bootstraps', wasRetired: true, row: register(11) }],
  ])('keeps a register that %s', (_name, situation) =>
    onStore(async ({ store }) => {
      expect(await learn(store, situation)).toMatchObject({ isKept: true, losses: [] });
      expect(readUntracedRemovalAtMs(store)).toBe(0);
    }),
  );

  it('replaces a bare promise with the floor of the others', () =>
    onStore(async ({ store }) => {
      const row = encodeRegister({ ...EMPTY_REGISTER, promised: ballot(2) });
      expect(await learn(store, { ap: 'holds', row })).toMatchObject({ isKept: false });
      expect(readFloorForKey(store, KEY)).toEqual(FLOOR);
    }));

  it('does not count removed writes as seen if it never merged them', () =>
    onStore(async ({ store }) => {
      await learn(store, {});
      expect(new RemovedSummaries().forNamespace(store, namespaceIdOf(KEY))).toBeUndefined();
    }));

  it.each([
    ['a value, as a loss', writtenValue(7), [[['us', 'ap'], [namespaceIdOf(KEY)]]]],
    ['a tombstone, as no loss', writtenValue(7, null), []],
  ])('gives up what may have been removed while it was retired: %s', (_name, value, losses) =>
    onStore(async ({ store }) => {
      const outcome = await learn(store, { ap: 'bootstraps', wasRetired: true, row: register(10, value) });
      expect(outcome).toMatchObject({ isKept: false, losses });
    }),
  );

  it.each<[Situation, string]>([
    [{ ap: 'is away', mayLack: false }, 'cannot reach ap'],
    [{ ap: 'is away' }, 'until it reaches ap'],
    [{ ap: 'claims nothing' }, 'until it reaches ap'],
  ])('waits for a replica whose reply decides: %j', (situation, reason) =>
    onStore(({ store }) => expect(learn(store, situation)).rejects.toThrow(reason)),
  );
});
