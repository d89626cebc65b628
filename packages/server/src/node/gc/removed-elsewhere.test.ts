import { namespaceIdOf, plainKeyOf } from '@meridian/core/base/ids';
import { majorityQuorum } from '@meridian/core/cluster/placement/quorum';
import { ballot, value } from '@meridian/core/consensus/paxos/register.testing';
import { carries } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import type { SimulatedServer } from '../../../../../test/simulation/ports/simulated-database.ts';
import {
  createLocks,
  deleteKey,
  holdBack,
  LOCKS,
  REMOVAL_MS,
  removeSoon,
  until,
} from '../../../../../test/simulation/scenarios/staging.testing.ts';
import { onCluster } from '../cluster.testing.ts';
import { buildChosenValueRow } from '../namespaces/chosen-rows.ts';
import { putRow, storedKey, stub } from '../store/context.testing.ts';
import { entriesToRaiseFloor } from '../store/metadata/register-floors.ts';
import { onStore } from '../store/store.testing.ts';
import { adoptPeerRemovals } from './removed-elsewhere.ts';

describe('the last step of a bootstrap', () => {
  it('removes no value that a shared store has accepted since another of its nodes finished the bootstrap', () =>
    onCluster(
      { us: 1, eu: { sharing: 2 }, ap: 1 },
      async (cluster) => {
        const database = cluster.member('eu-1').disk as SimulatedServer;
        const hasLock = () => [...database.durableKeys()].some((key) => plainKeyOf(key) === 'lock');
        await createLocks(cluster);
        await cluster.put('us-1', 'gone', 'value', LOCKS);
        await deleteKey(cluster, 'us-1', 'gone', LOCKS.in);
        await cluster.time.sleep(REMOVAL_MS);

        // Both nodes reach the last step, and eu-2 stops before it looks for removed registers.
        let isEnding = false;
        const scans = holdBack(cluster, 'eu-2', 'scan', (from) => isEnding && from.startsWith(LOCKS.in));
        cluster.passes = (from, _to, message) => {
          if (from === 'eu-2' && carries(message, 'removed')) isEnding = true;
          return !(from === 'eu-1' && carries(message, 'removed') && !isEnding);
        };
        await cluster.put('eu-2', 'young', 'one');
        await cluster.time.sleep(100);
        database.failOver();
        await until(cluster, 'eu-2 is in the last step', () => scans.count > 0);
        await until(cluster, 'eu-1 has finished', () => cluster.node('eu-1').metrics().isFilled);
        await cluster.settle();

        // Only the shared store has the value so far, because the proposer's disk is slow after it has stored its promise.
        let updates = 0;
        const slowDisk = holdBack(cluster, 'us-1', 'update', (keys) => keys.endsWith('lock') && ++updates > 1);
        cluster.passes = (_from, to, message) => !(to === 'ap-1' && carries(message, 'register'));
        const written = cluster.put('us-1', 'lock', 'taken', LOCKS);
        await until(cluster, 'the shared store has accepted', hasLock);
        scans.release();
        await cluster.time.sleep(500);
        expect(hasLock()).toBe(true);
        slowDisk.release();
        await written;
      },
      removeSoon,
    ));
});

const VOUCHING = { currentUpTo: 0, hasClaims: true, isIncomplete: false };

it.each<[string, Partial<typeof VOUCHING>, boolean]>([
  ['removes a strong key that the other replicas lack', {}, false],
  ['keeps it if the store only copies its data again', { currentUpTo: 1_000 }, true],
  ['keeps it if they cannot vouch for their data', { hasClaims: false }, true],
  ['keeps it if they have lost rows', { isIncomplete: true }, true],
])('a bootstrap %s', (_name, given, isKept) =>
  onStore(async ({ store, clock }) => {
    const { currentUpTo: refillStartSequence, hasClaims, isIncomplete } = { ...VOUCHING, ...given };
    const key = storedKey('lock');
    const id = namespaceIdOf(key);
    await putRow(store, key, buildChosenValueRow(key, ballot(1), value(1)).bytes);
    await store.update([], (view) => ({
      writes: [],
      metadataEntries: new Map(entriesToRaiseFloor(view, id, { round: 2, version: 2 })),
      result: undefined,
    }));
    await adoptPeerRemovals(
      stub({
        store,
        clusterClock: clock,
        bootstrap: { refillStartSequence, isBootstrapped: () => false },
        incompleteStores: { has: () => isIncomplete },
        lostKeys: { isUnrecoverable: () => false },
        localStore: { removedRegisters: { forget: () => {} } },
        storeChunks: { onRemoved: () => {} },
        calls: {
          call: async () => ({ storeId: 'eu.a', claims: new Map(hasClaims ? [['eu.a', 1]] : []), areAbsent: [true] }),
        },
        peers: {
          otherStores: () => [['eu'], ['ap']],
          isStoreServing: () => true,
          bestNodeOfStore: () => ({ isBootstrapped: true, sequence: 0 }),
        },
        catalog: {
          retainedNamespaces: () => [{ id, mode: 'strong' }],
          isHeldBy: () => true,
          layout: { wasRetired: () => false },
          replicas: () => [{ store: 'us' }, { store: 'eu' }, { store: 'ap' }],
          quorum: () => majorityQuorum(3),
        },
      }),
      () => true,
    );
    expect((await store.get(key)) !== undefined).toBe(isKept);
  }),
);
