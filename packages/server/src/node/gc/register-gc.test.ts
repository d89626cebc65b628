import { namespaceIdOf } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { decodeRegister, encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import type { ProposerId } from '@meridian/core/consensus/paxos/ballot';
import { applied, ballot, proposal, state, value } from '@meridian/core/consensus/paxos/register.testing';
import { describe, expect, it } from 'vitest';
import { codeOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { buildChosenValueRow } from '../namespaces/chosen-rows.ts';
import { putRow, storedKey, stub } from '../store/context.testing.ts';
import { RemovedRegisters } from '../store/metadata/removed-registers.ts';
import { RemovedSummaries } from '../store/metadata/removed-summaries.ts';
import { onStore } from '../store/store.testing.ts';
import { isChosenNotice } from '../strong/registers/register-messages.testing.ts';
import { matching, NODES, onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';
import { RegisterGc } from './register-gc.ts';

const MINUTE_MS = 60_000;
/** A tombstone is removed in this time, if nothing holds it up. */
const REMOVED_MS = MINUTE_MS;
const keys = Array.from({ length: 30 }, (_none, at) => `key-${at}`);

/** The keys that have a register on the disk of each node. */
function held(cluster: TestCluster): readonly (readonly string[])[] {
  return NODES.map((node) =>
    [...cluster.disk(node).durableKeys()]
      .filter((key) => namespaceIdOf(key) !== CATALOG_NAMESPACE)
      .map((key) => key.slice(key.indexOf('\0') + 1)),
  );
}

/** Raises the ballots of all registers at this node, as if they had been proposed again and chosen. */
async function proposedAgain(cluster: TestCluster, node: string, proposer: ProposerId): Promise<void> {
  const store = cluster.member(node).process?.store;
  const rows = [...cluster.disk(node).durableKeys()].filter((key) => namespaceIdOf(key) !== CATALOG_NAMESPACE);
  await store?.update(rows, (view) => ({
    writes: rows.map((key, at) => {
      const { accepted } = decodeRegister(view.record(at) as Uint8Array);
      return { key, record: buildChosenValueRow(key, { round: 1_000, proposer }, accepted?.value ?? null).bytes };
    }),
    result: undefined,
  }));
}

describe('deleted and expired registers', () => {
  it('are gone within a minute, also if thousands expire at once on distant stores', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      cluster.simulated.network.delayMs = () => 150;
      for (let from = 0; from < 3_000; from += 500) {
        const many = Array.from({ length: 500 }, (_none, at) => `key-${from + at}`);
        await Promise.all(many.map((key) => clients.put('us-1', key, 'x', undefined, { ttlSeconds: 5 })));
      }
      await cluster.time.sleep(5_000 + REMOVED_MS);
      expect(held(cluster).map(({ length }) => length)).toEqual([0, 0, 0]);
    }),
  );

  it('can be written again at the first attempt, after a busier key has raised the floor', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      for (const key of ['lock', 'kept']) await clients.put('us-1', key, 'x');
      for (let times = 0; times < 10; times++) await clients.put('us-1', 'busy', 'x');
      for (const key of ['lock', 'busy']) await clients.delete('us-1', key);
      await cluster.time.sleep(REMOVED_MS);
      expect(held(cluster)).toEqual([['kept'], ['kept'], ['kept']]);
      expect((await clients.create('us-1', 'lock', 'mine')).head.receipt.rounds).toBe(1);
      // The floor costs no round where the key is known to be there.
      expect((await clients.delete('us-1', 'lock')).head.receipt.rounds).toBe(1);
      expect((await clients.create('us-1', 'lock', 'mine again')).head.receipt.rounds).toBe(1);
      expect((await clients.put('us-1', 'kept', 'y')).head.receipt.rounds).toBe(1);
    }),
  );

  it('can be written again by a node that was not notified of the delete', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'lock', 'x');
      cluster.passes = (_from, to, message) => to !== 'us-1' || !isChosenNotice(message);
      for (let times = 0; times < 10; times++) await clients.put('eu-1', 'busy', 'x');
      for (const key of ['lock', 'busy']) await clients.delete('eu-1', key);
      await cluster.time.sleep(REMOVED_MS);
      cluster.passes = () => true;
      expect(held(cluster)).toEqual([[], [], []]);
      expect(await codeOf(clients.put('us-1', 'lock', 'mine'))).toBe('no error');
    }),
  );

  it('are gone from every replica, and their versions are not used again', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const first = await clients.create('us-1', 'key-0', 'old');
      for (const key of keys.slice(1)) await clients.put('us-1', key, 'x');
      await clients.put('us-1', 'short', 'x', undefined, { ttlSeconds: 5 });
      await clients.put('us-1', 'kept', 'x');
      for (const key of keys) await clients.delete('eu-1', key);
      await clients.delete('ap-1', 'never written');
      expect(held(cluster)[0]).toHaveLength(33);
      await cluster.time.sleep(REMOVED_MS);
      expect(held(cluster)).toEqual([['kept'], ['kept'], ['kept']]);
      const again = await clients.create('ap-1', 'key-0', 'new');
      expect(again.head.receipt.rounds).toBe(1);
      expect(again.head.etag).not.toBe(first.head.etag);
      expect(await codeOf(clients.put('us-1', 'key-0', 'late', matching(first)))).toBe('CONDITION_FAILED');
      for (const node of NODES) expect(await clients.get(node, 'key-0')).toBe('new');
    }));

  it('stay while a replica is away', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'x');
      await cluster.settle();
      cluster.crash('ap-1');
      await clients.delete('us-1', 'key');
      await cluster.time.sleep(REMOVED_MS);
      expect(held(cluster)).toEqual([['key'], ['key'], ['key']]);
      expect(cluster.node('us-1').metrics().removal.waitingFor).toMatchObject([{ store: 'ap-1', keys: 1 }]);
      await cluster.start('ap-1');
      await cluster.time.sleep(REMOVED_MS);
      expect(held(cluster)).toEqual([[], [], []]);
    }),
  );

  it('are gone too if a replica has them only under an earlier ballot', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'x');
      await clients.delete('us-1', 'key');
      await cluster.settle();
      // Another store had proposed the tombstone again, and lost its disk before us-1 got to know it. No stream brings it there.
      for (const node of ['eu-1', 'ap-1']) await proposedAgain(cluster, node, 'ap-1.lost/1' as ProposerId);
      await cluster.time.sleep(REMOVED_MS);
      expect(held(cluster)).toEqual([[], [], []]);
    }),
  );

  it('stay while they remember an idempotency key', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const conditions = { idempotencyKey: 'once' };
      await clients.put('us-1', 'key', 'x', conditions);
      await clients.delete('us-1', 'key');
      await cluster.time.sleep(100 * MINUTE_MS);
      await clients.put('eu-1', 'key', 'x', conditions);
      expect(await clients.get('us-1', 'key')).toBeUndefined();
      await cluster.time.sleep(20 * MINUTE_MS + REMOVED_MS);
      expect(held(cluster)).toEqual([[], [], []]);
    }),
  );

  it('do not come back with a disk that is restored from a copy', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      for (const key of keys) await clients.put('us-1', key, 'x');
      await cluster.time.sleep(MINUTE_MS);
      const copy = cluster.disk('ap-1').copy();
      for (const key of keys.slice(1)) await clients.delete('us-1', key);
      await cluster.time.sleep(REMOVED_MS);
      expect(held(cluster)).toEqual([['key-0'], ['key-0'], ['key-0']]);
      cluster.crash('ap-1');
      cluster.member('ap-1').disk = copy;
      await cluster.start('ap-1');
      await cluster.time.sleep(MINUTE_MS);
      expect(held(cluster)).toEqual([['key-0'], ['key-0'], ['key-0']]);
      for (const node of NODES) expect(await clients.get(node, 'key-3')).toBeUndefined();
    }),
  );
});

describe('a tombstone of a strong key', () => {
  const key = storedKey('a');
  const deleted = (more = {}) => {
    const chosen = { ballot: ballot(1), value: value(1, { body: null, ...more }) };
    return state(ballot(2), chosen, chosen);
  };
  const WELL = { row: deleted(), agrees: true, mayRemove: true, disk: 'eu.a', knowsMajorityOfClocks: true };
  const remembering = (timeMs: number) =>
    deleted({ timeMs, requests: [applied('id', 1, { timeMs, writer: value(1).writer })] });

  it.each<[string, string, Partial<typeof WELL>, Partial<typeof WELL>]>([
    ['goes', 'its replicas agree', {}, {}],
    ['stays', 'one rejects', { agrees: false }, {}],
    ['goes', 'its idempotency key is old', { row: remembering(1) }, {}],
    ['stays', 'its idempotency key is recent', { row: remembering(Date.UTC(2026, 0, 1)) }, {}],
    ['stays', 'its idempotency key may only seem old', { row: remembering(1), knowsMajorityOfClocks: false }, {}],
    ['stays', 'a value is accepted meanwhile', {}, { row: state(ballot(2), proposal(2)) }],
    ['stays', 'a write begins meanwhile', {}, { row: { ...deleted(), promised: ballot(3) } }],
    ['stays', 'a replica gets a new disk meanwhile', {}, { disk: 'eu.b' }],
    ['stays', 'removal is stopped meanwhile', {}, { mayRemove: false }],
  ])('%s if %s', (expected, _name, before, meanwhile) =>
    onStore(async ({ store, clock }) => {
      const facts = { ...WELL, ...before };
      const requestAgreement = async () => {
        await putRow(store, key, encodeRegister(Object.assign(facts, meanwhile).row));
        return [facts.agrees ? 2 : undefined];
      };
      const removedRegisters = new RemovedRegisters();
      const gc = new RegisterGc(
        stub({
          store,
          clock,
          clusterClock: { knowsMajorityOfClocks: facts.knowsMajorityOfClocks, wallMs: () => clock.wallMs() },
          self: {},
          peers: { isStoreLive: () => true },
          links: { isArrivingFromAny: () => false },
          catalog: { byId: () => ({ mode: 'strong' }), replicasRequiredForGc: () => [{ store: 'eu' }] },
          storeChunks: { onRemoved: () => {} },
          localStore: {
            update: store.update.bind(store),
            addChosen: (_key, stored) => stored,
            removedSummaries: new RemovedSummaries(),
            removedRegisters,
          },
        }),
        stub({
          keptMs: 0,
          throttle: { onPage: () => {} },
          chosenFlags: { onRow: () => {} },
          removedKeys: { add: () => {} },
          removalProtocol: { membersOf: () => [{ id: facts.disk }], requestAgreement },
        }),
      );
      await putRow(store, key, encodeRegister(facts.row));
      const pass = async () => (await gc.removeEligible([(await store.getRow(key))!], () => facts.mayRemove)).removed;
      // The first pass only records the age of the row.
      expect([await pass(), await pass()]).toEqual([0, expected === 'goes' ? 1 : 0]);
      const isListed = removedRegisters.listForNamespace(namespaceIdOf(key))?.keys.includes(key) ?? false;
      expect(isListed).toBe(expected === 'goes' && facts.row.accepted !== undefined);
    }),
  );
});
