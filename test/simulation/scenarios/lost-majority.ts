// So many disks are lost that acknowledged writes may be gone. No client may get a response as if nothing had happened.

import { deepStrictEqual, ok, rejects } from 'node:assert';
import { codeOf, optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import {
  EXACT,
  matching,
  onStrongCluster,
  type StrongClients,
  strongOptions,
} from '@meridian/server/node/strong/registers/strong-cluster.testing';
import { acceptLoss, expectHealth, REJECTION } from './losses.testing.ts';
import { isolate, until } from './staging.testing.ts';

const LARGER = ['us-1', 'us-2'];
const NODES = [...LARGER, 'eu-1'];
const TWO_AND_ONE = { us: 2, eu: 1 };

async function startEmpty(cluster: TestCluster, nodes: readonly string[]): Promise<void> {
  for (const node of nodes) cluster.wipe(node);
  cluster.heal();
  for (const node of nodes) await cluster.start(node);
  await cluster.settle();
}

/** The larger of two regions writes alone, and is then lost. No ETag comes twice, also if it happens again. */
export function largerRegionComesBackEmpty(): Promise<void> {
  return onStrongCluster(TWO_AND_ONE, { placement: TWO_AND_ONE }, async (clients, cluster) => {
    for (const order of ['first', 'second']) {
      await clients.put('us-1', order, 'open');
      await cluster.settle();
      isolate(cluster, 'eu-1');
      await cluster.settle();
      const paid = await clients.put('us-1', order, 'paid');
      await startEmpty(cluster, LARGER);
      // The loss outlasts a restart of all nodes, and another lost disk.
      for (const node of NODES) cluster.crash(node);
      for (const node of NODES) await cluster.start(node);
      await cluster.settle();
      await startEmpty(cluster, ['us-2']);
      for (const node of NODES) {
        await rejects(clients.get(node, order), REJECTION);
        await rejects(clients.put(node, order, 'cancelled'), REJECTION);
        deepStrictEqual(await clients.relaxed(node, order), 'open');
        await cluster.put(node, 'eventual', 'works');
      }
      await expectHealth(cluster, 'degraded');

      deepStrictEqual(await acceptLoss(cluster, 'us-2'), { stores: LARGER, namespaces: ['default', 'exact'] });
      await expectHealth(cluster, 'ok');
      deepStrictEqual(await clients.get('eu-1', order), 'open');
      await clients.put('eu-1', order, 'cancelled');
      deepStrictEqual(await codeOf(clients.put('eu-1', order, 'sent', matching(paid))), 'CONDITION_FAILED');
      deepStrictEqual(await acceptLoss(cluster, 'eu-1'), { stores: [], namespaces: [], raised: ['exact'] });
    }
    await startEmpty(cluster, ['eu-1']);
    await expectHealth(cluster, 'ok');
  });
}

/** The second empty store finds only complete peers. It must not decide with the survivor once the first is down. */
export function emptyStoresFillInTurn(): Promise<void> {
  return onStrongCluster(TWO_AND_ONE, { placement: TWO_AND_ONE }, async (clients, cluster) => {
    isolate(cluster, 'eu-1');
    await cluster.settle();
    await clients.create('us-1', 'lock', 'first');
    cluster.passes = (_from, to, message) => to !== 'us-2' || message.kind !== 'replicationBatch';
    await startEmpty(cluster, LARGER);
    cluster.passes = () => true;
    await until(cluster, 'us-2 is filled', () => cluster.node('us-2').isBootstrapped);
    for (const node of NODES) cluster.crash(node);
    for (const node of ['us-2', 'eu-1']) await cluster.start(node);
    await cluster.settle();
    await rejects(clients.create('eu-1', 'lock', 'second'), REJECTION);
  });
}

/** The survivor is bootstrapped again, as after a missed layout, and so forgets how far it had followed the lost disks. */
export function survivorForgetsLostDisks(): Promise<void> {
  return onStrongCluster(TWO_AND_ONE, { placement: TWO_AND_ONE }, async (clients, cluster) => {
    await cluster.member('eu-1').process!.store.setMetadataEntry('filled-under-layout', 'another layout');
    for (const node of NODES) cluster.crash(node);
    await cluster.start('eu-1');
    await startEmpty(cluster, LARGER);
    await cluster.settle();
    await rejects(clients.create('eu-1', 'lock', 'second'), REJECTION);
  });
}

/** With equal regions, each majority has a store in both. So nothing is lost, and nobody is asked. */
export function halfOfTheReplicasComeBackEmpty(): Promise<void> {
  const regions = { us: 2, eu: 2 };
  return onStrongCluster(regions, { placement: regions }, async (clients, cluster) => {
    await clients.put('us-1', 'order', 'paid');
    await startEmpty(cluster, LARGER);
    deepStrictEqual(await clients.get('us-1', 'order'), 'paid');
    await expectHealth(cluster, 'ok');
  });
}

/** The keys of the other stores go on working. */
export function onlyReplicaComesBackEmpty(): Promise<void> {
  return onStrongCluster({ us: 3 }, { placement: { us: 1 } }, async (clients, cluster) => {
    const keys = Array.from({ length: 20 }, (_none, at) => `job-${at}`);
    for (const key of keys) await clients.create('us-1', key, 'first');
    await startEmpty(cluster, ['us-3']);
    const takeAll = () => Promise.all(keys.map((key) => codeOf(clients.create('us-1', key, 'second'))));
    deepStrictEqual(new Set(await takeAll()), new Set(['KEY_EXISTS', REJECTION.code]));
    const list = () => cluster.node('us-1').service.listing.list(EXACT, { prefix: '', limit: 50 }, strongOptions());
    await rejects(list(), REJECTION);
    await expectHealth(cluster, 'degraded');
    deepStrictEqual(await acceptLoss(cluster, 'us-1'), { stores: ['us-3'], namespaces: ['exact'] });
    ok((await takeAll()).includes('no error'));
    deepStrictEqual((await list()).items.length, keys.length);
    await expectHealth(cluster, 'ok');
  });
}

/** Even the namespace is lost, and an application creates it again at its start. The old ETags must not match its new values. */
export function lostNamespaceIsCreatedAgain(): Promise<void> {
  return onStrongCluster(TWO_AND_ONE, { placement: TWO_AND_ONE }, async (_clients, cluster) => {
    const firstVersion = async (): Promise<number> => {
      await cluster
        .node('us-1')
        .service.namespaces.put('late', { mode: 'strong', placement: TWO_AND_ONE }, optionsOf());
      return Number((await cluster.put('us-1', 'lock', 'taken', { in: 'late', level: 'strong' })).head.version);
    };
    isolate(cluster, 'eu-1');
    await cluster.settle();
    const lost = await firstVersion();
    await startEmpty(cluster, LARGER);
    await acceptLoss(cluster, 'us-1');
    ok((await firstVersion()) > lost, 'a fencing token has come twice');
  });
}

/** Starts the nodes of the larger region empty, after they have written alone. Returns what starts one of them with its old disk again. */
async function loseLargerRegion(
  clients: StrongClients,
  cluster: TestCluster,
): Promise<(node: string) => Promise<void>> {
  isolate(cluster, 'eu-1');
  await cluster.settle();
  await clients.create('us-1', 'lock', 'lost');
  await cluster.put('us-1', 'cart', 'lost');
  const disks = new Map(LARGER.map((node) => [node, cluster.disk(node)]));
  await startEmpty(cluster, LARGER);
  return async (node) => {
    cluster.crash(node);
    cluster.member(node).disk = disks.get(node)!;
    await cluster.start(node);
    await cluster.time.sleep(30_000);
  };
}

/** Clients have continued without the lost writes, so these must not come back. */
export function lostDiskTurnsUpAfterAcceptance(): Promise<void> {
  return onStrongCluster(TWO_AND_ONE, { placement: TWO_AND_ONE }, async (clients, cluster) => {
    const startOld = await loseLargerRegion(clients, cluster);
    await acceptLoss(cluster, 'eu-1');
    await cluster.settle();
    await startOld('us-1');
    for (const node of ['us-2', 'eu-1']) {
      deepStrictEqual(await clients.get(node, 'lock'), undefined);
      deepStrictEqual(await cluster.get(node, 'cart'), []);
    }
    await rejects(clients.get('us-1', 'lock'), { code: 'REPLICA_UNAVAILABLE', message: /declared lost/ });
    await startEmpty(cluster, ['us-1']);
    await clients.create('us-1', 'lock', 'new');
    await expectHealth(cluster, 'ok');
  });
}

/** The nodes were only started without their volumes. Until the loss is accepted, their disks can still bring everything back. */
export function lostDisksTurnUpInTime(): Promise<void> {
  return onStrongCluster(TWO_AND_ONE, { placement: TWO_AND_ONE }, async (clients, cluster) => {
    const startOld = await loseLargerRegion(clients, cluster);
    for (const node of LARGER) await startOld(node);
    await acceptLoss(cluster, 'eu-1');
    await cluster.settle();
    for (const node of NODES) deepStrictEqual(await clients.get(node, 'lock'), 'lost');
    await expectHealth(cluster, 'ok');
  });
}
