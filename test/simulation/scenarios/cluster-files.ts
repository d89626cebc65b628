// Nodes start with an edited cluster file that nobody has applied. They keep running the cluster's layout, and report
// the difference.

import { deepStrictEqual, match, notStrictEqual, ok, rejects } from 'node:assert';
import { type Layout, layoutFingerprint } from '@meridian/core/cluster/placement/layout';
import {
  codeOf,
  layoutOf,
  onCluster,
  optionsOf,
  TestCluster,
  THREE_REGIONS,
} from '@meridian/server/node/cluster.testing';
import { beginChange, untilStable } from '@meridian/server/node/layout/rebalance/changing-cluster.testing';
import { onStrongCluster, type StrongClients } from '@meridian/server/node/strong/registers/strong-cluster.testing';

const NODES = ['us-1', 'us-2', 'us-3'];
const KEYS = Array.from({ length: 20 }, (_none, at) => `job-${at}`);
const CARTS = { in: 'carts', level: 'quorum' } as const;

type Play = (clients: StrongClients, cluster: TestCluster, file: Layout) => Promise<void>;

/** Three stores share the keys of a strong and an eventual namespace. All locks are taken. */
function withKeys(replicas: number, play: Play): Promise<void> {
  const placement = { us: replicas };
  return onStrongCluster({ us: 3 }, { placement }, async (clients, cluster) => {
    await cluster.node('us-1').service.namespaces.put(CARTS.in, { placement }, optionsOf());
    await cluster.time.sleep(1_000);
    for (const key of KEYS) {
      await clients.create('us-1', key, 'first');
      await cluster.put('us-1', key, 'value', CARTS);
    }
    await cluster.settle();
    await play(clients, cluster, cluster.simulated.layout);
  });
}

function withLargerShare(file: Layout): Layout {
  const regions = file.regions.map((region) => ({
    ...region,
    stores: region.stores.map((store) => (store.name === 'us-3' ? { ...store, capacity: 3 } : store)),
  }));
  return { ...file, regions };
}

async function restart(cluster: TestCluster, nodes: readonly string[], file: Layout): Promise<void> {
  for (const node of nodes) cluster.crash(node);
  cluster.simulated.layout = file;
  for (const node of nodes) await cluster.start(node);
  await cluster.settle();
}

async function expectDiffering(cluster: TestCluster, nodes: readonly string[]): Promise<void> {
  for (const { name } of cluster.simulated.alive)
    deepStrictEqual((await cluster.node(name).service.status.health()).layout.differingNodes, nodes);
}

/** Every node serves every key, grants no lock a second time, and names the nodes whose files differ. */
async function expectUnharmed(clients: StrongClients, differingNodes: readonly string[]): Promise<void> {
  const { cluster } = clients;
  for (const { name } of cluster.simulated.alive) {
    ok(cluster.node(name).service.status.isReady(), `${name} is not ready`);
    for (const key of KEYS) {
      notStrictEqual(await codeOf(clients.create(name, key, 'second')), 'no error', `${name} grants ${key} again`);
      const reads = await Promise.all([clients.get(name, key), cluster.get(name, key, CARTS)]).catch(String);
      deepStrictEqual(reads, ['first', ['value']]);
    }
  }
  await expectDiffering(cluster, differingNodes);
}

export function oneNodeHasAnotherFile(): Promise<void> {
  return withKeys(1, async (clients, cluster, file) => {
    await restart(cluster, ['us-3'], withLargerShare(file));
    await expectUnharmed(clients, ['us-3']);
    await restart(cluster, ['us-3'], file);
    await expectUnharmed(clients, []);
  });
}

export function regionIsRenamed(): Promise<void> {
  return withKeys(1, async (clients, cluster, file) => {
    for (const member of cluster.simulated.members) Object.assign(member, { region: 'america' });
    await restart(cluster, NODES, JSON.parse(JSON.stringify(file).replaceAll('"us"', '"america"')));
    await expectUnharmed(clients, NODES);
    deepStrictEqual(cluster.node('us-1').service.region, 'us');
  });
}

/** The keys of the omitted store are unavailable while it is down, and the file can still be applied. */
export function storeIsOmitted(): Promise<void> {
  return withKeys(1, async (clients, cluster) => {
    const file = layoutOf({ us: 2 });
    cluster.crash('us-3');
    cluster.member('us-3').file = cluster.simulated.layout;
    await restart(cluster, ['us-1', 'us-2'], file);
    const reads = await Promise.all(KEYS.map((key) => cluster.get('us-1', key, CARTS).then(String, () => 'down')));
    deepStrictEqual(new Set(reads), new Set(['value', 'down']));
    await cluster.start('us-3');
    await cluster.settle();
    await expectUnharmed(clients, ['us-1', 'us-2']);
    cluster.simulated.layout = layoutOf({ us: 3 });
    await cluster.node('us-1').service.namespaces.put('default', { placement: { us: 2 } }, optionsOf());
    await untilStable(cluster);
    await beginChange(cluster, file.regions);
    await untilStable(cluster);
    cluster.crash('us-3');
    await expectUnharmed(clients, []);
  });
}

/** Under its file, the empty store would not be sent all the keys that it holds. */
export function emptyDiskHasAnotherFile(): Promise<void> {
  return withKeys(2, async (clients, cluster, file) => {
    const held = (): readonly string[] => [...cluster.disk('us-1').durableKeys()].filter((key) => key.includes('job-'));
    const before = held().toSorted();
    cluster.wipe('us-1');
    await restart(cluster, ['us-1'], withLargerShare(file));
    deepStrictEqual(held().toSorted(), before);
    await expectUnharmed(clients, ['us-1']);
  });
}

/** Nothing tells which file is right, so no node serves until they have the same. */
export function newNodesHaveDifferentFiles(): Promise<void> {
  const file = layoutOf({ us: 3 });
  const play = async (cluster: TestCluster): Promise<void> => {
    for (const node of NODES) await rejects(cluster.put(node, 'key', 'value'), /give all nodes the same cluster file/);
    cluster.member('us-1').file = undefined;
    await restart(cluster, ['us-1'], file);
    for (const node of NODES) await cluster.put(node, 'key', 'value');
  };
  return onCluster({ us: 3 }, play, (cluster) => {
    cluster.member('us-1').file = withLargerShare(file);
  });
}

/** Two of three new nodes acknowledge writes, but cannot agree on a layout. */
export async function fileIsEditedBeforeAgreement(): Promise<void> {
  const cluster = new TestCluster(THREE_REGIONS);
  const file = cluster.simulated.layout;
  const play = async (): Promise<void> => {
    await restart(cluster, ['us-1', 'eu-1'], file);
    await cluster.put('us-1', 'key', 'value');
    await cluster.settle();
    await restart(cluster, ['us-1', 'eu-1'], layoutOf({ us: 1, eu: 1 }));
    deepStrictEqual(cluster.node('us-1').regionNames, ['us', 'eu', 'ap']);
    await expectDiffering(cluster, ['eu-1', 'us-1']);
    match(cluster.simulated.log.join(), /start all nodes of that file/);
    await restart(cluster, ['ap-1'], file);
    deepStrictEqual((await cluster.node('us-1').service.layout.agreed(optionsOf())).regions.length, 3);
    deepStrictEqual(await cluster.get('ap-1', 'key'), ['value']);
  };
  let isDone = false;
  await Promise.all([play().finally(() => (isDone = true)), cluster.time.run(() => isDone)]);
}

/** The entries are those that earlier releases leave: while they copy, when they have copied, and before they copy. */
export async function storeIsInOfflineChange(): Promise<void> {
  const edited = withLargerShare(layoutOf({ us: 3 }));
  for (const [entries, isFileEdited] of [
    [{ 'filled-under-layout': 'filling-anew x', 'checked-for-change': 'a b' }, false],
    [{ 'filled-under-layout': layoutFingerprint(edited), 'last-layout': '' }, false],
    [{ 'filled-under-layout': 'filling-anew x', 'last-layout': '' }, true],
  ] as const)
    await withKeys(1, async (_clients, cluster) => {
      const { store } = cluster.member('us-3').process!;
      await Promise.all(Object.entries(entries).map(([name, text]) => store.setMetadataEntry(name, text)));
      cluster.crash('us-3');
      if (isFileEdited) cluster.simulated.layout = edited;
      const rows = [...cluster.disk('us-3').durableRows()];
      await rejects(cluster.start('us-3'), /middle of an offline layout change.*release 0\.11\.0/);
      await cluster.settle();
      deepStrictEqual([...cluster.disk('us-3').durableRows()], rows);
      const refused = cluster.member('us-3').process!.store;
      for (const [name, text] of Object.entries(entries)) deepStrictEqual(refused.metadataEntry(name) ?? '', text);
    });
}

/** The copy has only a part of the keys, as its operator expects. */
export function copyOfOneStoreIsOpened(): Promise<void> {
  return withKeys(2, async (clients, cluster, file) => {
    for (const node of NODES) cluster.crash(node);
    cluster.simulated.adoptStore = file.cluster;
    for (let starts = 0; starts < 2; starts++) {
      await restart(cluster, ['us-1'], { ...layoutOf({ us: 1 }), cluster: 'copy' });
      const { problems, layout } = await cluster.node('us-1').service.status.health();
      deepStrictEqual([problems, layout.differingNodes], [[], []]);
      const values = await Promise.all(KEYS.map((key) => clients.get('us-1', key)));
      deepStrictEqual(new Set(values), new Set(['first', undefined]));
    }
  });
}
