// The cluster file is changed while all nodes are stopped. A mistake is rejected before any data changes, or reported by every node, and
// undoing it brings everything back. Each scenario runs on embedded stores and on databases.

import { deepStrictEqual, match, notStrictEqual, rejects } from 'node:assert';
import type { Layout, Placement } from '@meridian/core/cluster/placement/layout';
import {
  codeOf,
  optionsOf,
  type Regions,
  type TestCluster,
  THREE_REGIONS,
} from '@meridian/server/node/cluster.testing';
import { onStrongCluster, type StrongClients } from '@meridian/server/node/strong/registers/strong-cluster.testing';
import { SimulatedDisk } from '../ports/simulated-store.ts';
import { acceptLoss } from './losses.testing.ts';

const KEYS = Array.from({ length: 10 }, (_none, at) => `key-${at}`);
const CARTS = { in: 'carts', level: 'quorum' } as const;

type Play = (clients: StrongClients, cluster: TestCluster, file: Layout) => Promise<void>;

/** A strong and an eventual namespace have this placement, and hold all `KEYS`. */
async function onBothEngines(regions: Regions, placement: Placement, play: Play): Promise<void> {
  const fillAndPlay = async (clients: StrongClients, cluster: TestCluster) => {
    await cluster.node('us-1').service.namespaces.put(CARTS.in, { placement }, optionsOf());
    await cluster.time.sleep(1_000);
    for (const key of KEYS) await write(clients, key, 'first');
    await cluster.time.sleep(3_000);
    await play(clients, cluster, cluster.simulated.layout);
  };
  for (const hasDatabases of [false, true])
    await onStrongCluster(regions, { placement }, fillAndPlay, ({ simulated }) => {
      for (const member of simulated.members)
        if (hasDatabases && member.disk instanceof SimulatedDisk) member.disk = simulated.newServer();
    });
}

async function write(clients: StrongClients, key: string, value: string): Promise<void> {
  await clients.put('us-1', key, value);
  await clients.cluster.put('us-1', key, value, CARTS);
}

function without(file: Layout, ...gone: readonly string[]): Layout {
  const regions = file.regions.map((region) => ({
    ...region,
    stores: region.stores.filter(({ name }) => !gone.includes(name)),
    nodes: region.nodes.filter(({ store }) => !gone.includes(store)),
  }));
  return { ...file, regions: regions.filter(({ stores }) => stores.length > 0) };
}

function stopAllFor({ simulated }: TestCluster, file: Layout): void {
  for (const member of simulated.members) simulated.crash(member);
  simulated.layout = file;
}

async function restartAll(cluster: TestCluster, file: Layout): Promise<void> {
  stopAllFor(cluster, file);
  for (const { name } of file.regions.flatMap(({ nodes }) => nodes)) await cluster.start(name);
  await cluster.settle();
}

/** `status --check` fails if any node has a problem. */
async function expectProblems(cluster: TestCluster, expected: RegExp): Promise<void> {
  for (const { name } of cluster.simulated.alive)
    match((await cluster.node(name).service.status.health()).problems.join(), expected);
}

async function expectAll(clients: StrongClients, keys = KEYS, value = 'first'): Promise<void> {
  const { cluster } = clients;
  await expectProblems(cluster, /^$/);
  for (const { name } of cluster.simulated.alive)
    for (const key of keys)
      deepStrictEqual([await clients.get(name, key), await cluster.get(name, key, CARTS)], [value, [value]]);
}

export function regionIsRenamed(): Promise<void> {
  return onBothEngines(THREE_REGIONS, { eu: 1 }, async (clients, cluster, file) => {
    stopAllFor(cluster, JSON.parse(JSON.stringify(file).replaceAll('"eu"', '"europe"')));
    for (const { name, disk } of cluster.simulated.members) {
      const rows = [...disk.durableRows()];
      await rejects(cluster.start(name), /without replicas: carts, exact\. .* no longer in eu\./);
      deepStrictEqual([...disk.durableRows()], rows);
    }
    await restartAll(cluster, file);
    await expectAll(clients);
  });
}

function leaveOutAndUndo(regions: Regions, placement: Placement, ...gone: readonly string[]): Promise<void> {
  return onBothEngines(regions, placement, async (clients, cluster, file) => {
    await restartAll(cluster, without(file, ...gone));
    await expectProblems(cluster, new RegExp(`${gone.join(', ')}.*accept-loss`));
    const acknowledged: string[] = [];
    for (const key of KEYS) {
      notStrictEqual(await codeOf(clients.create('us-1', key, 'second')), 'no error', `${key} is granted again`);
      if ((await codeOf(cluster.put('us-1', `new-${key}`, 'new', CARTS))) === 'no error') acknowledged.push(key);
    }
    await restartAll(cluster, file);
    await acceptLoss(cluster, 'us-1');
    await cluster.settle();
    await expectAll(clients);
    for (const key of acknowledged) deepStrictEqual(await cluster.get('us-1', `new-${key}`, CARTS), ['new']);
  });
}

export function onlyReplicaIsLeftOut(): Promise<void> {
  return leaveOutAndUndo({ us: 3 }, { us: 1 }, 'us-3');
}

export function bothReplicasAreLeftOut(): Promise<void> {
  return leaveOutAndUndo({ us: 2, eu: 2 }, 'all', 'eu-2', 'us-2');
}

export function onlyRegionIsLeftOut(): Promise<void> {
  return leaveOutAndUndo({ us: { sharing: 2 }, eu: 1 }, { eu: 1 }, 'eu-1');
}

export function allButOneNodeAreLeftOut(): Promise<void> {
  return leaveOutAndUndo({ us: 3 }, { us: 2 }, 'us-2', 'us-3');
}

/** No operator is asked, whether the store is dead or comes back. */
export function storeWithOtherReplicasIsRemoved(): Promise<void> {
  return onBothEngines({ us: 3 }, { us: 2 }, async (clients, cluster, file) => {
    await restartAll(cluster, without(file, 'us-3'));
    await expectAll(clients);
    const later = KEYS.map((key) => `new-${key}`);
    for (const key of later) await write(clients, key, 'first');
    await restartAll(cluster, file);
    await expectAll(clients, [...KEYS, ...later]);
  });
}

export function deadStoreWithOnlyReplicasIsRemoved(): Promise<void> {
  return onBothEngines({ us: 3 }, { us: 1 }, async (clients, cluster, file) => {
    cluster.crash('us-3');
    const surviving: string[] = [];
    for (const key of KEYS) if ((await codeOf(clients.get('us-1', key))) === 'no error') surviving.push(key);
    await restartAll(cluster, without(file, 'us-3'));
    deepStrictEqual((await acceptLoss(cluster, 'us-1')).stores, ['us-3']);
    await restartAll(cluster, without(file, 'us-3'));
    await expectProblems(cluster, /^$/);
    for (const key of KEYS)
      deepStrictEqual(await clients.get('us-2', key), surviving.includes(key) ? 'first' : undefined);
  });
}

export function onlyOneFileLeavesStoreOut(): Promise<void> {
  return onBothEngines({ us: 3 }, { us: 1 }, async (clients, cluster, file) => {
    for (const next of [without(file, 'us-3'), file]) {
      cluster.crash('us-2');
      cluster.simulated.layout = next;
      await cluster.start('us-2');
      await cluster.settle();
    }
    await expectAll(clients);
  });
}

/** The copy has only a part of the keys, as its operator expects. */
export function copyOfOneStoreIsOpened(): Promise<void> {
  return onBothEngines({ us: 3 }, { us: 2 }, async (clients, cluster, file) => {
    cluster.simulated.adoptStore = file.cluster;
    await restartAll(cluster, { ...without(file, 'us-2', 'us-3'), cluster: 'copy' });
    await expectProblems(cluster, /^$/);
    const values = await Promise.all(KEYS.map((key) => clients.get('us-1', key)));
    deepStrictEqual(new Set(values), new Set(['first', undefined]));
  });
}
