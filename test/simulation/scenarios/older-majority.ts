// Disks are rolled back to snapshots. No fencing token may come twice, and no operator is asked unless writes may be lost.

import { deepStrictEqual, ok, rejects } from 'node:assert';
import { optionsOf, type TestCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { onStrongCluster, type StrongClients } from '@meridian/server/node/strong/registers/strong-cluster.testing';
import { acceptLoss, expectHealth, REJECTION } from './losses.testing.ts';
import { isolate } from './staging.testing.ts';

const MOST = ['us-1', 'eu-1'];
const SURVIVOR = 'ap-1';
const ALL = [...MOST, SURVIVOR];
/** Longer than a store waits for its peers after a start. */
const WAIT_MS = 6_000;

async function nextToken(clients: StrongClients, node = 'us-1'): Promise<number> {
  return Number((await clients.put(node, 'lock', 'taken')).head.version);
}

/** Returns what stops these nodes, and gives them their disks as they are now. */
function copyDisks(cluster: TestCluster, nodes: readonly string[]): () => void {
  const copies = nodes.map((node) => [node, cluster.disk(node).copy()] as const);
  return () => {
    for (const [node, disk] of copies) {
      cluster.crash(node);
      cluster.member(node).disk = disk;
    }
  };
}

async function restart(cluster: TestCluster, nodes: readonly string[]): Promise<void> {
  for (const node of nodes) cluster.crash(node);
  for (const node of nodes) await cluster.start(node);
  await cluster.time.sleep(WAIT_MS);
}

/** The survivor sees one write after the copies, and misses the next. `comeBack` starts the others, while the survivor is still cut off. */
function onOlderMajority(comeBack: (cluster: TestCluster, clients: StrongClients) => Promise<void>): Promise<void> {
  const play = async (clients: StrongClients, cluster: TestCluster) => {
    const rolledBack = copyDisks(cluster, MOST);
    await nextToken(clients);
    await cluster.settle();
    isolate(cluster, SURVIVOR);
    await cluster.settle();
    const lost = await nextToken(clients);
    rolledBack();
    await comeBack(cluster, clients);
    cluster.heal();
    await cluster.time.sleep(WAIT_MS);
    for (const node of ALL) await rejects(nextToken(clients, node), REJECTION);
    await expectHealth(cluster, 'degraded');
    deepStrictEqual((await acceptLoss(cluster, SURVIVOR)).stores, MOST.toSorted());
    ok((await nextToken(clients)) > lost, 'a fencing token has come twice');
    await cluster.settle();
    await expectHealth(cluster, 'ok');
  };
  return onStrongCluster(THREE_REGIONS, {}, play);
}

export function majorityComesBackOlder(): Promise<void> {
  return onOlderMajority(async (cluster) => {
    cluster.heal();
    await restart(cluster, ALL);
  });
}

/** Both have new ids, and were restarted, before anybody can tell them that they are older. Then only one of them hears it. */
export function survivorComesLate(): Promise<void> {
  return onOlderMajority(async (cluster, clients) => {
    await restart(cluster, MOST);
    await restart(cluster, MOST);
    await rejects(acceptLoss(cluster, 'us-1'), { message: /still being bootstrapped/ });
    cluster.heal();
    cluster.split('eu-1', SURVIVOR);
    await cluster.time.sleep(WAIT_MS);
    await rejects(nextToken(clients), REJECTION);
  });
}

export function oneIsOlderAndOneEmpty(): Promise<void> {
  return onOlderMajority(async (cluster) => {
    cluster.wipe('us-1');
    cluster.heal();
    await restart(cluster, MOST);
  });
}

/** Like databases, these disks cannot tell that they are copies. The survivor reaches one long before the other. */
export function databasesNoticeInTurn(): Promise<void> {
  return onOlderMajority(async (cluster) => {
    for (const node of MOST) cluster.disk(node).birth = undefined;
    await restart(cluster, MOST);
    cluster.heal();
    cluster.split('eu-1', SURVIVOR);
    await cluster.time.sleep(WAIT_MS);
  });
}

/** The stores have taken new ids right after the copies, so all lost writes belong to ids that the copies do not know. */
export function idsHaveChangedSinceTheCopies(): Promise<void> {
  return onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
    const rolledBack = copyDisks(cluster, MOST);
    for (const node of ALL) cluster.crash(node);
    copyDisks(cluster, MOST)();
    for (const node of ALL) await restart(cluster, [node]);
    await nextToken(clients);
    await cluster.settle();
    rolledBack();
    await restart(cluster, MOST);
    await rejects(nextToken(clients), REJECTION);
  });
}

/** Each older disk catches up before the next comes. Later most disks move at once, and are bootstrapped as a precaution. */
export function movedDisksAreNoLoss(): Promise<void> {
  return onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
    for (const rolledBack of MOST.map((node) => copyDisks(cluster, [node]))) {
      await nextToken(clients);
      await cluster.settle();
      rolledBack();
      await restart(cluster, ALL);
    }
    isolate(cluster, SURVIVOR);
    copyDisks(cluster, MOST)();
    await restart(cluster, MOST);
    cluster.heal();
    await cluster.time.sleep(WAIT_MS);
    await expectHealth(cluster, 'ok');
    deepStrictEqual(await nextToken(clients), 3);
  });
}

export function onlyReplicaComesBackOlder(): Promise<void> {
  return onStrongCluster({ us: 1, eu: 1 }, { placement: { us: 1 } }, async (clients, cluster) => {
    const rolledBack = copyDisks(cluster, ['us-1']);
    const lost = await nextToken(clients);
    await cluster.settle();
    rolledBack();
    await restart(cluster, ['us-1']);
    await rejects(nextToken(clients), REJECTION);
    deepStrictEqual((await acceptLoss(cluster, 'eu-1')).namespaces, ['exact']);
    ok((await nextToken(clients)) > lost, 'a fencing token has come twice');
  });
}

/** Only the operator knows. The copies lack one of the namespaces, and one node misses the command. */
export function allDisksComeBackOlder(): Promise<void> {
  return onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
    const firstOfLate = async (): Promise<number> => {
      await cluster.node('eu-1').service.namespaces.put('late', { mode: 'strong' }, optionsOf());
      return Number((await cluster.put('eu-1', 'lock', 'taken', { in: 'late', level: 'strong' })).head.version);
    };
    const rolledBack = copyDisks(cluster, ALL);
    const [lost, lostOfLate] = [await nextToken(clients), await firstOfLate()];
    rolledBack();
    await restart(cluster, ALL);
    cluster.crash('ap-1');
    await cluster.settle();
    deepStrictEqual(await acceptLoss(cluster, 'us-1'), { stores: [], namespaces: [], raised: ['exact'] });
    ok((await firstOfLate()) > lostOfLate, 'a fencing token of a lost namespace has come twice');
    await restart(cluster, ['ap-1']);
    ok((await nextToken(clients, 'ap-1')) > lost, 'a fencing token has come twice');
    await expectHealth(cluster, 'ok');
  });
}
