// A node starts on the store of another cluster. That changes no data, is reported, and can be undone.

import { equal, match, rejects } from 'node:assert';
import { optionsOf, type TestCluster, THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import type { Member } from '../cluster/member.ts';
import { contentOf, disksOfOtherCluster } from '../cluster/other-cluster.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import type { SimulatedServer } from '../ports/simulated-database.ts';
import {
  ensureRejects,
  healthOf,
  onBothEngines,
  rename,
  restartOn,
  stopAll,
  WITH_DATABASE,
  withData,
} from './mistakes.testing.ts';
import { LOCKS, unlessRejected } from './staging.testing.ts';

async function otherDisks({ simulated, time }: TestCluster, name: string) {
  const layout = { ...simulated.layout, cluster: name };
  const disks = await disksOfOtherCluster(layout, time, new SeededRandom(2), [LOCKS.in]);
  return (node: string) => disks.get(node) as Member['disk'];
}

async function mountAndUndo(cluster: TestCluster, wrong: Member['disk'], both: RegExp): Promise<void> {
  const right = await restartOn(cluster, 'eu-1', wrong);
  await cluster.settle();
  await ensureRejects(cluster, 'eu-1', 'other-cluster');
  match((await healthOf(cluster, 'eu-1')).problems.join(), both);
  await rejects(cluster.node('eu-1').service.layout.startAlone(optionsOf()), both);
  await cluster.put('us-1', 'meanwhile', 'real', LOCKS);
  await cluster.put('us-1', 'meanwhile', 'real');
  await cluster.settle();
  equal(contentOf(wrong).includes('meanwhile'), false);
  await restartOn(cluster, 'eu-1', right);
}

async function failToMount(cluster: TestCluster, wrong: Member['disk']): Promise<void> {
  const [right, before] = [cluster.member('eu-1').disk, contentOf(wrong)];
  await rejects(restartOn(cluster, 'eu-1', wrong), /the cluster staging, not to test.*--adopt-store staging/);
  await cluster.settle();
  equal(contentOf(wrong), before);
  await restartOn(cluster, 'eu-1', right);
}

/** The second time, the node still has the flag of an earlier rename. */
export function storeOfStaging(): Promise<void> {
  return onBothEngines(async (cluster) => {
    const wrong = (await otherDisks(cluster, 'staging'))('eu-1');
    await failToMount(cluster, wrong);
    cluster.simulated.adoptStore = 'old';
    await failToMount(cluster, wrong);
  });
}

/** Only the ids differ, and the first messages that tell them are lost. */
export function storeOfClusterWithSameName(): Promise<void> {
  return onBothEngines(async (cluster) => {
    const wrong = (await otherDisks(cluster, 'test'))('eu-1');
    const untilMs = cluster.time.nowMs + 3_000;
    cluster.passes = (_from, _to, message) => message.kind !== 'origin' || cluster.time.nowMs > untilMs;
    await mountAndUndo(cluster, wrong, /test \[\w+\], not test \[\w+\]/);
  });
}

/** Staging was made from snapshots of this cluster, so it has the same id. */
export function diskOfRenamedClone(): Promise<void> {
  return withData(THREE_REGIONS, async (cluster) => {
    const { members } = cluster.simulated;
    stopAll(cluster);
    const originals = new Map(members.map((member) => [member, member.disk]));
    for (const member of members) member.disk = cluster.disk(member.name).copy();
    rename(cluster, 'staging');
    await cluster.startAll();
    await cluster.put('eu-1', 'foreign', 'test');
    const wrong = cluster.disk('eu-1');
    stopAll(cluster);
    for (const [member, disk] of originals) member.disk = disk;
    rename(cluster, 'test');
    cluster.simulated.adoptStore = undefined;
    await cluster.startAll();
    await failToMount(cluster, wrong);
  });
}

/** The database's host name is pointed at staging while the nodes run. */
export function databaseIsSwappedWhileRunning(): Promise<void> {
  return withData(WITH_DATABASE, async (cluster) => {
    const wrong = (await otherDisks(cluster, 'staging'))('eu-1') as SimulatedServer;
    const server = cluster.member('eu-1').disk as SimulatedServer;
    const before = contentOf(wrong);
    server.swapWith(wrong);
    // Another region may take the write.
    await unlessRejected(cluster.put('eu-1', 'meanwhile', 'real'));
    await cluster.settle();
    equal((await healthOf(cluster, 'eu-2')).state, 'no-database');
    server.swapWith(wrong);
    equal(contentOf(wrong), before);
  });
}
