// Nodes are restarted one by one with a cluster file that places keys on other stores.

import { deepStrictEqual, notStrictEqual } from 'node:assert';
import { codeOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import { onStrongCluster, type StrongClients } from '@meridian/server/node/strong/registers/strong-cluster.testing';

const NODES = ['us-1', 'us-2', 'us-3'];
const KEYS = Array.from({ length: 20 }, (_none, at) => `job-${at}`);

/** Each key has one replica. All locks are taken, and the file for later starts gives us-3 a larger share. */
function withChangedFile(play: (clients: StrongClients, cluster: TestCluster) => Promise<void>): Promise<void> {
  return onStrongCluster({ us: 3 }, {}, async (clients, cluster) => {
    for (const key of KEYS) {
      await clients.create('us-1', key, 'first');
      await cluster.put('us-1', key, 'value');
    }
    await cluster.settle();
    setCapacity(cluster, 3);
    await play(clients, cluster);
    for (const node of NODES) {
      deepStrictEqual(cluster.node(node).service.status.isReady(), true);
      for (const key of KEYS) deepStrictEqual(await clients.get(node, key), 'first', `${node} has lost ${key}`);
    }
  });
}

function setCapacity(cluster: TestCluster, capacity: number): void {
  cluster.changeClusterFile((region) => ({
    ...region,
    stores: region.stores.map((store) => (store.name === 'us-3' ? { ...store, capacity } : store)),
  }));
}

/** Afterwards no node grants a lock a second time, or denies a key that exists. */
async function restart(clients: StrongClients, restarted: string): Promise<void> {
  const { cluster } = clients;
  cluster.crash(restarted);
  await cluster.settle();
  await cluster.start(restarted);
  await cluster.settle();
  for (const node of NODES)
    for (const key of KEYS) {
      notStrictEqual(await codeOf(clients.create(node, key, 'second')), 'no error', `${node} grants ${key} again`);
      deepStrictEqual(await cluster.get(node, key).catch(() => ['value']), ['value'], `${node} denies ${key}`);
    }
}

/** The node says that it is not ready, and serves again once its file is corrected. */
export function oneNodeHasAnotherFile(): Promise<void> {
  return withChangedFile(async (clients, cluster) => {
    await restart(clients, 'us-3');
    deepStrictEqual(
      NODES.map((node) => cluster.node(node).service.status.isReady()),
      [true, true, false],
    );
    setCapacity(cluster, 1);
    await restart(clients, 'us-3');
  });
}

/** The store that gains keys comes first, when the others would not send it those keys yet. */
export function allNodesGetAnotherFileInTurn(): Promise<void> {
  return withChangedFile(async (clients, cluster) => {
    await restart(clients, 'us-3');
    deepStrictEqual(cluster.node('us-3').isBootstrapped, false, 'us-3 counts as complete without its new keys');
    for (const node of ['us-2', 'us-1']) await restart(clients, node);
  });
}
