// An inspection shows what each replica would return, says how they differ, and changes nothing.

import { deepStrictEqual, ok } from 'node:assert';
import {
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { createLocks, createNamespace, deleteKey, isolate, LOCKS, REMOVAL_MS, removeSoon } from './staging.testing.ts';

async function replicasAt(cluster: TestCluster, node: string, namespace = 'default') {
  return (await cluster.node(node).service.inspection.inspect(namespace, 'key', optionsOf())).replicas;
}

/** The state and the values of each region's replica. */
async function seenAt(cluster: TestCluster, node: string, namespace?: string): Promise<Record<string, string>> {
  const entries = (await replicasAt(cluster, node, namespace)).map(({ region, state, copy }) => {
    const values = copy?.values.map(({ start }) => Buffer.from(start).toString()).sort() ?? [];
    return [region, [state, ...values].join(' ')];
  });
  return Object.fromEntries(entries);
}

const everywhere = (text: string) => ({ us: text, eu: text, ap: text });

async function diverge(cluster: TestCluster): Promise<void> {
  await cluster.put('us-1', 'key', 'old');
  await cluster.settle();
  cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch';
  await cluster.put('us-1', 'key', 'west');
  deepStrictEqual(await seenAt(cluster, 'eu-1'), { us: 'current west', eu: 'behind old', ap: 'behind old' });
  await cluster.put('ap-1', 'key', 'east');
  // If one inspection repaired anything, the next would differ.
  for (const node of ['us-1', 'eu-1', 'us-1'])
    deepStrictEqual(await seenAt(cluster, node), { us: 'concurrent west', eu: 'behind old', ap: 'concurrent east' });
}

export function divergedReplicasStayAsTheyAre(): Promise<void> {
  return onCluster({ us: 1, eu: { sharing: 2 }, ap: 1 }, diverge);
}

export function bothSidesOfPartitionInspect(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    await cluster.put('us-1', 'key', 'first', LOCKS);
    await cluster.settle();
    isolate(cluster, 'ap-1');
    await cluster.put('us-1', 'key', 'second', LOCKS);
    await cluster.put('us-1', 'key', 'west');
    await cluster.put('ap-1', 'key', 'east');
    await cluster.settle();
    deepStrictEqual(await seenAt(cluster, 'us-1'), { ...everywhere('current west'), ap: 'unreachable' });
    deepStrictEqual(await seenAt(cluster, 'ap-1', LOCKS.in), { ...everywhere('unreachable'), ap: 'current first' });
    cluster.heal();
    await cluster.time.sleep(10_000);
    deepStrictEqual(await seenAt(cluster, 'eu-1'), everywhere('current east west'));
    deepStrictEqual(await seenAt(cluster, 'eu-1', LOCKS.in), everywhere('current second'));
  });
}

/** Replicas record on disk only later that a value is committed, but their readers see it at once. */
export function strongWritesShowAtOnce(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    await cluster.put('us-1', 'key', 'put', LOCKS);
    await cluster.time.sleep(200);
    deepStrictEqual(await seenAt(cluster, 'eu-1', LOCKS.in), everywhere('current put'));
    const action = { kind: 'put', value: { body: Buffer.from('both'), contentType: 'text/plain' } } as const;
    const operations = ['key', 'other'].map((key) => ({ key, action }));
    await cluster.node('us-1').service.severalKeys.commit(LOCKS.in, operations, optionsOf({ level: LOCKS.level }));
    // A transaction's intent takes another round to become the key's value.
    const pending = async () => (await replicasAt(cluster, 'us-1', LOCKS.in)).map(({ copy }) => copy?.hasPendingWrite);
    deepStrictEqual(await pending(), [true, true, true]);
    await cluster.time.sleep(1_000);
    deepStrictEqual(await seenAt(cluster, 'eu-1', LOCKS.in), everywhere('current both'));
    deepStrictEqual(await pending(), [false, false, false]);
  });
}

export function removalMakesNoReplicaBehind(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await cluster.put('us-1', 'key', 'old');
      await deleteKey(cluster, 'us-1', 'key');
      await cluster.time.sleep(300);
      for (const endMs = cluster.time.nowMs + REMOVAL_MS; cluster.time.nowMs < endMs;)
        deepStrictEqual(await seenAt(cluster, 'eu-1'), everywhere('current'));
      deepStrictEqual(
        (await replicasAt(cluster, 'eu-1')).map(({ copy }) => copy?.clock),
        [{}, {}, {}],
      );
      await cluster.put('ap-1', 'key', 'new');
      await cluster.settle();
      deepStrictEqual(await seenAt(cluster, 'eu-1'), everywhere('current new'));
    },
    removeSoon,
  );
}

export function largeValueElsewhereExpires(): Promise<void> {
  return onCluster({ us: 1, eu: 3 }, async (cluster) => {
    await createNamespace(cluster, 'europe', { placement: { eu: 2 } as never });
    const value = { body: Buffer.from('large '.repeat(200_000)), contentType: 'text/plain', ttlSeconds: 20 };
    await cluster.node('eu-1').service.keyValues.put('europe', 'key', value, undefined, optionsOf());
    await cluster.settle();
    const values = (await replicasAt(cluster, 'us-1', 'europe')).flatMap(({ copy }) => copy?.values ?? []);
    deepStrictEqual(
      values.map(({ bytes }) => bytes),
      [value.body.length, value.body.length],
    );
    ok(values.every(({ start, expiresAtMs }) => value.body.subarray(0, 1_024).equals(start) && expiresAtMs !== null));
    await cluster.time.sleep(20_000);
    deepStrictEqual(await seenAt(cluster, 'us-1', 'europe'), { eu: 'current' });
  });
}
