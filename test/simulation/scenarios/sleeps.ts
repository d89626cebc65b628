// A machine sleeps while the others go on, and gets no packets for a while after it has woken.

import { deepStrictEqual, ok } from 'node:assert';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { LEASE_HOLDER_MS } from '@meridian/server/node/runtime/limits';
import { SHARED_LEASES_ENTRY } from '@meridian/server/node/strong/registers/leases/lease-eligibility';
import { createNamespace, KEYS, until, withoutStream } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

const SLEEP_MS = 6_000;
const LATE_MS = 2_000;

/** Resolves when the machine has woken. */
async function sleep(cluster: TestCluster, node: string): Promise<void> {
  void cluster.simulated.suspendDuring(cluster.member(node), () => cluster.time.sleep(SLEEP_MS), LATE_MS);
  await cluster.time.sleep(SLEEP_MS + 1);
}

/** It sleeps at different moments, so that a `progress` also comes before the first page after the sleep. */
export function watchersNodeHasSlept(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const watcher = new Watcher(cluster);
    await watcher.connect('ap-1');
    for (let sleeps = 0; sleeps < 8; sleeps++) {
      await cluster.time.sleep(4_000);
      ok((watcher.stalenessMs ?? Infinity) < 3_000, 'a watcher does not become fresh');
      await cluster.put('ap-1', 'key', 'on');
      await cluster.time.sleep(sleeps * 130);
      await sleep(cluster, 'ap-1');
      watcher.stalenessMs = null;
      for (let waitedMs = 0; waitedMs < LATE_MS - 100; waitedMs += 100) {
        await cluster.time.sleep(100);
        ok((watcher.stalenessMs ?? Infinity) > SLEEP_MS, `a watcher claims to be ${watcher.stalenessMs} ms behind`);
      }
    }
  });
}

export function wallClockIsSetAhead(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const member = cluster.member('ap-1');
    await cluster.time.sleep(2_000);
    cluster.simulated.jumpClock(member, 3_600_000);
    await cluster.time.sleep(2_000);
    const stalenessMs = member.process?.node.metrics().stalenessMs ?? Infinity;
    ok(stalenessMs < 2_000, `a node is ${stalenessMs} ms stale long after its clock was set`);
  });
}

/** Resolves when the machine has woken. All that nodes send to it during `work` is lost. */
async function missDuring(cluster: TestCluster, node: string, work: () => Promise<unknown>): Promise<void> {
  const { passes } = cluster;
  cluster.passes = (from, to, message) => to !== node && passes(from, to, message);
  await cluster.simulated.suspendDuring(cluster.member(node), work, 0);
  cluster.passes = passes;
}

/** All three stores have the namespace `shop`, and us-1 gets the writes of the others only if it asks for them. */
async function shopWithoutStreams(cluster: TestCluster): Promise<void> {
  await createNamespace(cluster, 'shop', { placement: { us: 3 } });
  const streams = ['us-2', 'us-3'].map((origin) => withoutStream(origin, 'us-1'));
  cluster.passes = (...sent) => streams.every((passes) => passes(...sent));
}

/** A read at us-1 asks a majority anyway. One from a region without replicas asks a single store, which may be us-1. */
export function writeDuringSleepIsRead(): Promise<void> {
  return onCluster({ us: 3, eu: 1 }, async (cluster) => {
    await shopWithoutStreams(cluster);
    await missDuring(cluster, 'us-1', async () => {
      await cluster.time.sleep(2_500);
      for (const key of KEYS) await cluster.put('us-2', key, 'written', { in: 'shop' });
    });
    await cluster.time.sleep(600);
    for (const node of ['eu-1', 'us-1'])
      for (const key of KEYS)
        deepStrictEqual(await cluster.get(node, key, { in: 'shop' }), ['written'], `${node} denies ${key}`);
  });
}

/** us-1 decides for this namespace. Its sleep is long enough for another store to take over, and too short to count as an absence. */
export function counterGoesOnAfterSleep(): Promise<void> {
  return onCluster({ us: 3 }, async (cluster) => {
    const likeIncr = optionsOf({ isOrderedWithUpdates: true });
    const increment = (node: string) =>
      cluster.node(node).service.keyValues.edit('shop', 'orders', { kind: 'increment', by: 1 }, likeIncr);
    await shopWithoutStreams(cluster);
    await missDuring(cluster, 'us-1', async () => {
      await cluster.time.sleep(1_200);
      await increment('us-2');
    });
    deepStrictEqual((await increment('us-1')).counter, '2', 'us-1 counts from an old value');
  });
}

/** While us-2 sleeps, the other node of its store grants a lease. us-2 must not vote without knowing that. */
export function leaseIsGrantedDuringSleep(): Promise<void> {
  return onCluster({ us: { sharing: 2 }, ap: 1 }, async (cluster) => {
    const { namespaces } = cluster.node('us-1').service;
    // An acceptor does this before it replies.
    const vote = () => cluster.member('us-2').process?.store.shared?.refreshMetadata(LEASE_HOLDER_MS);
    const knowsLease = (node: string) =>
      cluster.member(node).process?.store.metadataEntry(SHARED_LEASES_ENTRY)?.includes('ap-1');
    await vote();
    await missDuring(cluster, 'us-2', async () => {
      await namespaces.put('leased', { mode: 'strong', localReads: ['ap'] }, optionsOf());
      await until(cluster, 'a lease', () => knowsLease('us-1') === true);
    });
    // Reading its staleness makes the node notice the sleep. A client's request would also reread the namespaces, and the leases with them.
    cluster.node('us-2').metrics();
    await vote();
    ok(knowsLease('us-2'), 'us-2 votes without knowing of a lease that its store has granted');
  });
}
