// Machines are replaced one by one, each as soon as all nodes pass `/health/ready`. The new disks come from older snapshots.

import { deepStrictEqual } from 'node:assert';
import { onCluster, type TestCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { until } from './staging.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];
/** Far longer than a bootstrapping node waits before it is ready. */
const COPY_MS = 25_000;

const passing = (cluster: TestCluster): readonly string[] =>
  cluster.simulated.alive.map(({ name }) => name).filter((name) => cluster.node(name).service.status.isReadyWithData());

/** Takes a snapshot of each disk, writes after that, and returns how to restart a node from its snapshot. */
async function writeAfterSnapshots(cluster: TestCluster): Promise<(node: string) => Promise<void>> {
  const snapshots = new Map(NODES.map((node) => [node, cluster.disk(node).copy()]));
  for (const node of NODES) await cluster.put(node, `order of ${node}`, 'paid');
  await cluster.settle();
  return (node) => {
    cluster.simulated.replaceDisk(cluster.member(node), snapshots.get(node));
    return cluster.start(node);
  };
}

export function machinesAreReplacedFromSnapshots(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const rollBack = await writeAfterSnapshots(cluster);
    const copiedAtMs = new Map<string, number>();
    cluster.passes = (_from, to, message) =>
      message.kind !== 'replicationBatch' || cluster.time.nowMs >= (copiedAtMs.get(to) ?? 0);
    for (const node of NODES) {
      copiedAtMs.set(node, cluster.time.nowMs + COPY_MS);
      await rollBack(node);
      await until(cluster, 'all nodes pass', () => passing(cluster).length === NODES.length);
    }
    await cluster.time.sleep(2 * COPY_MS);
    for (const node of NODES) deepStrictEqual(await cluster.get('us-1', `order of ${node}`), ['paid']);
  });
}

/** In Kubernetes, a cluster without a ready node serves nobody. */
export function rolledBackStorePassesIfNoOtherServes(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const rollBack = await writeAfterSnapshots(cluster);
    cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch';
    await rollBack('us-1');
    await cluster.settle();
    deepStrictEqual(passing(cluster), ['eu-1', 'ap-1']);
    for (const node of ['eu-1', 'ap-1']) cluster.crash(node);
    await cluster.settle();
    deepStrictEqual(passing(cluster), ['us-1']);
  });
}
