// The check of the cluster's identity neither partitions nor blocks a real cluster. Each scenario ends with all nodes serving all data.

import { deepStrictEqual, equal, ok } from 'node:assert';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import {
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import {
  ensureWhole,
  foundWithoutId,
  healthOf,
  onBothEngines,
  rename,
  restartOn,
  stopAll,
  withData,
} from './mistakes.testing.ts';
import { LOCKS } from './staging.testing.ts';

const idAt = (cluster: TestCluster, node: string) => cluster.member(node).disk.durableNote('cluster-id');

function ofPreviousRelease({ simulated }: TestCluster): void {
  for (const member of simulated.members) member.protocol = PROTOCOL_VERSION_MIN;
}

async function restartInTurn(cluster: TestCluster, protocol: number): Promise<void> {
  for (const member of cluster.simulated.members) {
    cluster.crash(member.name);
    await cluster.simulated.start(Object.assign(member, { protocol }));
    await cluster.settle();
  }
}

async function renameAll(cluster: TestCluster, name: string): Promise<void> {
  stopAll(cluster);
  rename(cluster, name);
  await cluster.startAll();
  await ensureWhole(cluster);
  for (const { disk } of cluster.simulated.members) equal(disk.durableNote('cluster'), name);
}

export async function renamedAndBack(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    for (const name of ['shop', 'test']) await renameAll(cluster, name);
  };
  await onBothEngines(play);
  for (const regions of [{ us: 1 }, { us: { sharing: 2 } }, { us: 1, eu: 1 }]) await withData(regions, play);
}

/** One store misses two renames, and another loses its disk meanwhile. */
export function renamedWhileStoreIsDown(): Promise<void> {
  return withData({ us: 1, eu: 1, ap: 1, sa: 1, af: 1 }, async (cluster) => {
    for (const name of ['shop', 'store']) {
      stopAll(cluster);
      rename(cluster, name);
      for (const node of ['us-1', 'eu-1', 'ap-1', 'sa-1']) await cluster.start(node);
      await cluster.settle();
      await cluster.put('us-1', name, 'written', LOCKS);
    }
    await restartOn(cluster, 'eu-1');
    await cluster.settle();
    ok(cluster.node('eu-1').isBootstrapped);
    cluster.simulated.adoptStore = 'test';
    await cluster.start('af-1');
  });
}

export function snapshotFromBeforeRename(): Promise<void> {
  return withData(THREE_REGIONS, async (cluster) => {
    const snapshot = cluster.disk('eu-1').copy();
    for (const name of ['shop', 'store']) await renameAll(cluster, name);
    cluster.simulated.adoptStore = 'test';
    await restartOn(cluster, 'eu-1', snapshot);
  });
}

export function upgradedAfterRollback(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const id = idAt(cluster, 'us-1');
    for (const protocol of [PROTOCOL_VERSION, PROTOCOL_VERSION_MIN, PROTOCOL_VERSION]) {
      await restartInTurn(cluster, protocol);
      await ensureWhole(cluster);
    }
    await cluster.node('us-1').service.upgrade.finish(optionsOf());
    await cluster.settle();
    ok(id && idAt(cluster, 'us-1') === id);
  };
  return onBothEngines(play, ofPreviousRelease);
}

export function majorityFromSnapshotsWithoutId(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    await foundWithoutId(cluster);
    const snapshots = ['eu-1', 'us-1'].map((node) => [node, cluster.disk(node).copy()] as const);
    await cluster.start('ap-1');
    await cluster.settle();
    const id = idAt(cluster, 'ap-1');
    stopAll(cluster);
    for (const [node, snapshot] of snapshots) await restartOn(cluster, node, snapshot);
    await cluster.settle();
    await cluster.start('ap-1');
    await cluster.settle();
    await cluster.node('ap-1').service.layout.acceptLoss(optionsOf());
    ok(id && idAt(cluster, 'us-1') === id);
  };
  return withData(THREE_REGIONS, play);
}

export function movedToOtherEngine(): Promise<void> {
  return withData(THREE_REGIONS, async (cluster) => {
    const embedded = await restartOn(cluster, 'eu-1', cluster.simulated.newServer());
    await ensureWhole(cluster);
    await restartOn(cluster, 'eu-1', embedded);
  });
}

/** The empty stores run without the survivor at first. The second time, the cluster is renamed too. */
export function majorityLost(): Promise<void> {
  return onBothEngines(async (cluster) => {
    const id = idAt(cluster, 'us-1');
    for (const name of ['test', 'shop']) {
      stopAll(cluster);
      rename(cluster, name);
      for (const store of ['eu-1', 'ap-1']) await restartOn(cluster, store);
      await cluster.settle();
      await cluster.start('us-1');
      await cluster.settle();
      await cluster.node('us-1').service.layout.acceptLoss(optionsOf());
      await ensureWhole(cluster);
      equal(idAt(cluster, 'ap-1'), id);
    }
  });
}

/** Each node first runs alone and takes a write, one of them with a mistyped cluster name. */
export function newNodesStartApart(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const nodes = ['us-1', 'eu-1', 'ap-1'];
    for (const node of nodes) cluster.wipe(node);
    for (const node of nodes) {
      rename(cluster, node === 'us-1' ? 'tset' : 'test');
      await cluster.start(node);
      await cluster.settle();
      await cluster.node(node).service.layout.startAlone(optionsOf());
      await cluster.put(node, node, 'early');
      cluster.crash(node);
    }
    cluster.simulated.adoptStore = 'tset';
    await cluster.startAll();
    for (const node of nodes) {
      ok(idAt(cluster, node) && idAt(cluster, node) === idAt(cluster, 'us-1'));
      for (const key of nodes) deepStrictEqual(await cluster.get(node, key), ['early']);
    }
  });
}

/** No client writes, and no other store could verify the database. */
export function nodesOfOnlyDatabaseRestartTogether(): Promise<void> {
  return withData({ us: { sharing: 2 } }, async (cluster) => {
    stopAll(cluster);
    await cluster.startAll();
    for (const node of ['us-1', 'us-2']) equal((await healthOf(cluster, node)).state, 'serving');
  });
}
