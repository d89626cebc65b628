// Nodes are cut off, or come back, behind a load balancer that follows their readiness.

import { deepStrictEqual, match, ok } from 'node:assert';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import { onCluster, type Regions, type TestCluster } from '@meridian/server/node/cluster.testing';
import { createNamespace, deleteKey, KEYS } from './staging.testing.ts';

const SHOP = { in: 'shop' };

function onShop(regions: Regions, replicas: object, play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster(regions, async (cluster) => {
    await createNamespace(cluster, SHOP.in, { placement: replicas as Placement });
    await play(cluster);
  });
}

function onThreeZones(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onShop({ us: 3 }, { us: 3 }, play);
}

function unready(cluster: TestCluster): readonly string[] {
  return cluster.simulated.alive.map(({ name }) => name).filter((name) => !cluster.node(name).service.status.isReady());
}

async function problemsAt(cluster: TestCluster, node: string): Promise<string> {
  return (await cluster.node(node).service.status.health()).problems.join();
}

async function cutOff(cluster: TestCluster, side: readonly string[]): Promise<void> {
  for (const { name } of cluster.simulated.members)
    if (!side.includes(name)) for (const node of side) cluster.split(node, name);
  await cluster.time.sleep(3_000);
}

/** Users log in at us-1 while a node is away. No stream brings their sessions to that node afterwards. */
async function logInWithout(cluster: TestCluster, away: string): Promise<void> {
  cluster.passes = (_from, to, { kind }) => to !== away || kind !== 'replicationBatch';
  await cluster.time.sleep(3_000);
  for (const key of KEYS) await cluster.put('us-1', key, 'in', SHOP);
  await cluster.time.sleep(1_000);
}

/** A third of the sessions is read, a third replaced, and a third deleted. */
async function useSessions(cluster: TestCluster, node: string): Promise<void> {
  for (const [at, key] of KEYS.entries()) {
    if (at % 3 === 0) deepStrictEqual(await cluster.get(node, key, SHOP), ['in'], `${node} denies ${key}`);
    else if (at % 3 === 1) await cluster.put(node, key, 'renewed', SHOP);
    else await deleteKey(cluster, node, key, SHOP.in);
  }
  cluster.passes = () => true;
  await cluster.time.sleep(5_000);
  for (const [at, key] of KEYS.entries())
    deepStrictEqual(await cluster.get('us-2', key, SHOP), [['in'], ['renewed'], []][at % 3]);
  deepStrictEqual(unready(cluster), []);
}

export function nodeLosesAllPeersAndComesBack(): Promise<void> {
  return onThreeZones(async (cluster) => {
    await cutOff(cluster, ['us-3']);
    deepStrictEqual(unready(cluster), ['us-3']);
    match(await problemsAt(cluster, 'us-3'), /not ready.*cut off/);
    await logInWithout(cluster, 'us-3');
    cluster.heal();
    await cluster.time.sleep(3_000);
    deepStrictEqual(unready(cluster), ['us-3']);
    await useSessions(cluster, 'us-3');
  });
}

export function zoneOfTwoNodesIsCutOff(): Promise<void> {
  return onCluster({ us: 5 }, async (cluster) => {
    await cutOff(cluster, ['us-4', 'us-5']);
    deepStrictEqual(unready(cluster), ['us-4', 'us-5']);
  });
}

/** That holds too if the region has lost a node before, or loses one then. */
export async function regionThatIsCutOffStaysReady(): Promise<void> {
  const faults = [
    (cluster: TestCluster) => cutOff(cluster, ['us-1', 'us-2']),
    async (cluster: TestCluster) => cluster.crash('us-2'),
  ];
  for (const us of [2, { sharing: 2 }])
    for (const order of [faults, faults.toReversed()])
      await onCluster({ us, eu: 1, ap: 1 }, async (cluster) => {
        for (const fault of order) {
          await fault(cluster);
          await cluster.time.sleep(4_000);
          deepStrictEqual(unready(cluster), []);
        }
      });
}

export function nodesOfOneDatabaseNeedNoPeers(): Promise<void> {
  return onCluster({ us: { sharing: 3 } }, async (cluster) => {
    await cutOff(cluster, ['us-3']);
    deepStrictEqual(unready(cluster), []);
  });
}

export function lastNodeStaysReadyAndClusterStartsAgain(): Promise<void> {
  return onThreeZones(async (cluster) => {
    await Promise.all(['us-1', 'us-2'].map((node) => cluster.node(node).stop()));
    for (const node of ['us-1', 'us-2']) cluster.crash(node);
    await cluster.settle();
    deepStrictEqual(unready(cluster), []);
    cluster.crash('us-3');
    for (const node of ['us-1', 'us-2']) await cluster.start(node);
    await cluster.time.sleep(4_000);
    deepStrictEqual(unready(cluster), []);
  });
}

export function clientsIgnoreReadinessAfterRestart(): Promise<void> {
  return onThreeZones(async (cluster) => {
    cluster.crash('us-3');
    await logInWithout(cluster, 'us-3');
    await cluster.start('us-3');
    await useSessions(cluster, 'us-3');
  });
}

export function nodeWakesFromPause(): Promise<void> {
  return onThreeZones(async (cluster) => {
    cluster.simulated.pause(cluster.member('us-3'));
    cluster.split('us-1', 'us-3');
    await logInWithout(cluster, 'us-3');
    cluster.heal();
    cluster.simulated.resume(cluster.member('us-3'));
    await cluster.time.sleep(10);
    await useSessions(cluster, 'us-3');
  });
}

/** Another region has taken the writes, and us-1 forwards to us-2 again as soon as that is back. */
export function onlyReplicaOfRegionRestarts(): Promise<void> {
  return onShop({ us: 2, eu: 1 }, { us: 1, eu: 1 }, async (cluster) => {
    cluster.crash('us-2');
    await logInWithout(cluster, 'us-2');
    await cluster.start('us-2');
    await cluster.time.sleep(1_500);
    await useSessions(cluster, 'us-1');
  });
}

/** As in a hasty rolling restart. No stream carries the writes of a node that is down. */
export function writerIsDownWhenNodeReturns(): Promise<void> {
  return onShop({ us: 3, eu: 1 }, { us: 3 }, async (cluster) => {
    cluster.crash('us-3');
    await logInWithout(cluster, 'us-3');
    cluster.crash('us-1');
    cluster.split('eu-1', 'us-2');
    cluster.passes = () => true;
    await cluster.start('us-3');
    await cluster.time.sleep(2_000);
    deepStrictEqual(unready(cluster), []);
    // A read at us-3 asks a majority anyway. One from a region without replicas asks only the store that it reaches.
    for (const key of KEYS) deepStrictEqual(await cluster.get('eu-1', key, SHOP), ['in'], `eu-1 denies ${key}`);
    await useSessions(cluster, 'us-3');
  });
}

export function restartedNodeWaitsForNoStalledStream(): Promise<void> {
  return onThreeZones(async (cluster) => {
    cluster.crash('us-3');
    await logInWithout(cluster, 'us-3');
    await cluster.start('us-3');
    await cluster.time.sleep(3_000);
    deepStrictEqual(unready(cluster), ['us-3']);
    const [region] = await cluster.node('us-1').service.status.regions();
    match(String(region?.nodes[2]?.problems), /not ready.*catching up/);
    await cluster.time.sleep(5_000);
    deepStrictEqual(unready(cluster), []);
    await useSessions(cluster, 'us-3');
  });
}

export function readyNodeHasCaughtUpUnderLoad(): Promise<void> {
  return onCluster({ us: 1, eu: 1 }, async (cluster) => {
    cluster.crash('eu-1');
    await Promise.all(Array.from({ length: 300 }, (_none, at) => cluster.put('us-1', `item-${at}`, 'x'.repeat(200))));
    await cluster.put('us-1', 'session', 'in');
    await cluster.start('eu-1');
    const startedAtMs = cluster.time.nowMs;
    while (unready(cluster).length > 0) {
      ok(cluster.time.nowMs - startedAtMs < 10_000, 'the node does not get ready');
      await cluster.put('us-1', 'busy', 'x');
      await cluster.time.sleep(20);
    }
    deepStrictEqual(await cluster.get('eu-1', 'session'), ['in']);
  });
}
