// A node starts on the store of another cluster. That changes no data, is reported, and can be undone.

import { deepStrictEqual, equal, match, rejects } from 'node:assert';
import { KIND } from '@meridian/core/protocol/message-fields';
import { ORIGIN } from '@meridian/core/protocol/messages';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { optionsOf, type TestCluster, THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import type { Member } from '../cluster/member.ts';
import { contentOf, disksOfOtherCluster } from '../cluster/other-cluster.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import type { SimulatedServer } from '../ports/simulated-database.ts';
import {
  ensureRejects,
  foundWithoutId,
  healthOf,
  onBothEngines,
  rename,
  restartOn,
  stopAll,
  WITH_DATABASE,
  withData,
} from './mistakes.testing.ts';
import { isolate, LOCKS, unlessRejected } from './staging.testing.ts';

async function otherDisks({ simulated, time }: TestCluster, name: string, protocol?: number) {
  const layout = { ...simulated.layout, cluster: name };
  const disks = await disksOfOtherCluster(layout, time, new SeededRandom(2), [LOCKS.in], protocol);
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

export function storeOfStaging(): Promise<void> {
  return onBothEngines(async (cluster) => {
    const wrong = (await otherDisks(cluster, 'staging'))('eu-1');
    const before = contentOf(wrong);
    await mountAndUndo(cluster, wrong, /staging \[\w+\], not test \[\w+\].*its own store/);
    equal(contentOf(wrong), before);
  });
}

/** Only the ids differ, and the first messages that tell them are lost. */
export function storeOfClusterWithSameName(): Promise<void> {
  return onBothEngines(async (cluster) => {
    const wrong = (await otherDisks(cluster, 'test'))('eu-1');
    const untilMs = cluster.time.nowMs + 3_000;
    cluster.passes = (_from, _to, message) => message[KIND] !== ORIGIN || cluster.time.nowMs > untilMs;
    await mountAndUndo(cluster, wrong, /test \[\w+\], not test \[\w+\]/);
  });
}

/** First the other nodes run the previous release, and then this one. */
export function storeOfStagingDuringUpgrade(): Promise<void> {
  return onBothEngines(
    async (cluster) => {
      const wrong = (await otherDisks(cluster, 'staging', PROTOCOL_VERSION_MIN))('eu-1');
      for (const stores of [['eu-1'], ['us-1', 'ap-1']]) {
        for (const member of cluster.simulated.members)
          if (stores.includes(member.storeName)) member.protocol = PROTOCOL_VERSION;
        for (const store of stores) await restartOn(cluster, store, cluster.member(store).disk);
        await cluster.settle();
        await mountAndUndo(cluster, wrong, /staging \[\w+\], not test \[\w+\]/);
      }
    },
    ({ simulated }) => {
      for (const member of simulated.members) member.protocol = PROTOCOL_VERSION_MIN;
    },
  );
}

/** Only the names differ, because the cluster has no id yet. */
export function storeOfStagingWithoutId(): Promise<void> {
  return onBothEngines(async (cluster) => {
    const wrong = (await otherDisks(cluster, 'staging'))('eu-1');
    await foundWithoutId(cluster);
    const right = await restartOn(cluster, 'eu-1', wrong);
    await cluster.start('ap-1');
    await cluster.settle();
    await ensureRejects(cluster, 'eu-1', 'other-cluster');
    equal(cluster.member('us-1').disk.durableNote('cluster-id'), undefined);
    await restartOn(cluster, 'eu-1', right);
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
    await cluster.startAll();
    await mountAndUndo(cluster, wrong, /staging \[(\w+)\], not test \[\1\]/);
  });
}

/** The node reaches nobody, and then only a node with a new disk, which must not take its side. */
export function storeOfStagingWhileCutOff(): Promise<void> {
  return withData(THREE_REGIONS, async (cluster) => {
    const wrong = (await otherDisks(cluster, 'staging'))('eu-1');
    isolate(cluster, 'eu-1');
    const right = await restartOn(cluster, 'eu-1', wrong);
    await cluster.settle();
    await ensureRejects(cluster, 'eu-1', 'other-cluster');
    cluster.heal();
    isolate(cluster, 'us-1');
    await restartOn(cluster, 'ap-1');
    await cluster.settle();
    await ensureRejects(cluster, 'eu-1', 'other-cluster');
    await restartOn(cluster, 'eu-1', right);
    cluster.heal();
  });
}

export function mostStoresOfStaging(): Promise<void> {
  return onBothEngines(async (cluster) => {
    const wrong = await otherDisks(cluster, 'staging');
    const rights = new Map<string, Member['disk']>();
    for (const store of ['eu-1', 'ap-1']) rights.set(store, await restartOn(cluster, store, wrong(store)));
    await cluster.settle();
    deepStrictEqual(await cluster.get('us-1', 'kept'), ['real']);
    match((await healthOf(cluster, 'us-1')).problems.join(), /rejects ap-1.*staging.*not test/);
    for (const store of rights.keys()) await ensureRejects(cluster, store, 'other-cluster');
    for (const [store, disk] of rights) await restartOn(cluster, store, disk);
    equal(wrong('ap-1').durableNote('cluster'), 'staging');
  });
}

/** The other node of the store has the right database. */
export function oneNodeOnDatabaseOfStaging(): Promise<void> {
  return withData(WITH_DATABASE, async (cluster) => {
    const wrong = (await otherDisks(cluster, 'staging'))('eu-2');
    const before = contentOf(wrong);
    cluster.crash('eu-2');
    cluster.member('eu-2').disk = wrong;
    await cluster.start('eu-2');
    await cluster.settle();
    await ensureRejects(cluster, 'eu-2', 'other-cluster');
    await cluster.put('eu-1', 'meanwhile', 'real', LOCKS);
    await cluster.node('eu-2').stop();
    equal(contentOf(wrong), before);
    await restartOn(cluster, 'eu-1', cluster.member('eu-1').disk);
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

/** The cluster is new, so none of its stores can contradict the wrong one. */
export function storeOfStagingInNewCluster(): Promise<void> {
  return onBothEngines(async (cluster) => {
    const wrong = (await otherDisks(cluster, 'staging'))('eu-1');
    const before = contentOf(wrong);
    const rights = new Map<string, Member['disk']>();
    stopAll(cluster);
    // As in a file that `init` has just written.
    cluster.simulated.emptyNodesWaitFromMs = Number.MAX_SAFE_INTEGER;
    for (const store of ['us-1', 'ap-1']) rights.set(store, await restartOn(cluster, store));
    rights.set('eu-1', await restartOn(cluster, 'eu-1', wrong));
    await cluster.settle();
    await ensureRejects(cluster, 'eu-1', 'other-cluster');
    equal(contentOf(wrong), before);
    equal(wrong.durableNote('cluster'), 'staging');
    stopAll(cluster);
    for (const [store, disk] of rights) await restartOn(cluster, store, disk);
  });
}

/** The only node of staging takes the database for a copy, and records its own cluster name there. */
export function databaseIsOpenedByStaging(): Promise<void> {
  return withData(WITH_DATABASE, async (cluster) => {
    const metadataEntries = new Map([
      ['cluster', 'staging'],
      ['former-cluster-names', 'test'],
    ]);
    await cluster.member('eu-2').process?.store.update([], () => ({ writes: [], metadataEntries, result: undefined }));
    cluster.crash('eu-2');
    await cluster.settle();
    match((await healthOf(cluster, 'eu-1')).problems.join(), /cluster staging has used this database of test/);
    await cluster.time.sleep(300_000);
    await cluster.start('eu-2');
    deepStrictEqual((await healthOf(cluster, 'eu-1')).problems, []);
  });
}
