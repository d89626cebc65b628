import { deepStrictEqual, equal } from 'node:assert';
import {
  codeOf,
  onCluster,
  type Regions,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import type { Member } from '../cluster/member.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';
import { createLocks, LOCKS } from './staging.testing.ts';

export const WITH_DATABASE: Regions = { us: 1, eu: { sharing: 2 }, ap: 1 };

type Play = (cluster: TestCluster) => Promise<void>;

async function writeData(cluster: TestCluster): Promise<void> {
  await createLocks(cluster);
  for (const where of [{}, LOCKS]) await cluster.put('us-1', 'kept', 'real', where);
  await cluster.settle();
}

/** Plays on a cluster that has the key `kept` in `default` and in a strong namespace. Afterwards, every node must serve both. */
export function withData(regions: Regions, play: Play, prepare?: (cluster: TestCluster) => void): Promise<void> {
  const whole: Play = async (cluster) => {
    await writeData(cluster);
    await play(cluster);
    await ensureWhole(cluster);
  };
  return onCluster(regions, whole, prepare);
}

/** The store of the region `eu` is first an embedded one, and then a database of two nodes. */
export async function onBothEngines(play: Play, prepare?: (cluster: TestCluster) => void): Promise<void> {
  for (const regions of [THREE_REGIONS, WITH_DATABASE]) await withData(regions, play, prepare);
}

export async function ensureWhole(cluster: TestCluster): Promise<void> {
  await cluster.settle();
  for (const { name } of cluster.simulated.members) {
    for (const where of [{}, LOCKS])
      deepStrictEqual(await cluster.get(name, 'kept', where).catch(String), ['real'], name);
    deepStrictEqual(await cluster.get(name, 'foreign'), [], name);
    equal((await healthOf(cluster, name)).state, 'serving', name);
  }
  equal(new Set(cluster.simulated.members.map(({ disk }) => disk.durableNote('cluster-id'))).size, 1);
}

export function healthOf(cluster: TestCluster, node: string) {
  return cluster.node(node).service.status.health();
}

export async function ensureRejects(cluster: TestCluster, node: string, state: string): Promise<void> {
  equal((await healthOf(cluster, node)).state, state);
  equal(await codeOf(cluster.get(node, 'kept')), 'REPLICA_UNAVAILABLE');
  equal(await codeOf(cluster.put(node, 'kept', 'misplaced')), 'REPLICA_UNAVAILABLE');
}

/** Restarts all nodes of a store on another disk or database, by default an empty one. Returns the one that they had. */
export async function restartOn(cluster: TestCluster, store: string, given?: Member['disk']): Promise<Member['disk']> {
  const former = cluster.member(store).disk;
  const disk = given ?? (former instanceof SimulatedDisk ? new SimulatedDisk() : cluster.simulated.newServer());
  const members = cluster.simulated.members.filter(({ storeName }) => storeName === store);
  for (const { name } of members) cluster.crash(name);
  for (const member of members) await cluster.simulated.start(Object.assign(member, { disk }));
  return former;
}

/**
 * Founds the cluster again with its data, but without an id, like the clusters of releases before 0.9.0. It leaves
 * ap-1 stopped, because the nodes choose an id as soon as all stores are connected.
 */
export async function foundWithoutId(cluster: TestCluster): Promise<void> {
  const { members } = cluster.simulated;
  stopAll(cluster);
  for (const store of new Set(members.map(({ storeName }) => storeName))) await restartOn(cluster, store);
  while (!members.every(({ process }) => process?.node.isBootstrapped)) await cluster.time.sleep(1);
  cluster.crash('ap-1');
  await cluster.settle();
  await writeData(cluster);
  for (const { disk } of members) equal(disk.durableNote('cluster-id'), undefined);
}

export function stopAll(cluster: TestCluster): void {
  for (const { name } of cluster.simulated.members) cluster.crash(name);
}

/** Changes the cluster's name in the file of the nodes that start later, and lets them adopt stores with the old name. */
export function rename({ simulated }: TestCluster, cluster: string): void {
  simulated.adoptStore = simulated.layout.cluster;
  simulated.layout = { ...simulated.layout, cluster };
}
