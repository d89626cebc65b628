// An operator follows the advice in errors and alarms. It must lead to a healthy cluster, and discard no data that still exists.

import { deepStrictEqual, ok, rejects } from 'node:assert';
import {
  layoutOf,
  onCluster,
  optionsOf,
  type TestCluster,
  withOldDefaults,
} from '@meridian/server/node/cluster.testing';
import type { Member } from '../cluster/member.ts';
import { checkAlarmsClear } from '../ending/alarms-clear.ts';
import type { SimulatedServer } from '../ports/simulated-database.ts';
import { acceptLoss } from './losses.testing.ts';
import { createLocks, LOCKS, until } from './staging.testing.ts';

const ACCEPT_LOSS = 'meridian layout accept-loss';
const START_EMPTY = { message: /with an empty store/ };
const SHARING = ['us-1', 'us-2'];

const stateOf = async (cluster: TestCluster, node: string) => (await cluster.node(node).service.status.health()).state;

async function restart(cluster: TestCluster, nodes: readonly string[], disk?: Member['disk']): Promise<void> {
  for (const node of nodes) cluster.crash(node);
  for (const node of nodes) {
    if (disk) cluster.member(node).disk = disk;
    await cluster.start(node);
  }
  await cluster.settle();
}

async function removeStore(cluster: TestCluster, store: string): Promise<void> {
  const { layout } = cluster.node('us-1').service;
  const names = cluster.simulated.members.map(({ name }) => name).filter((name) => name !== store);
  const regions = layoutOf({ us: names.length }).regions.map((region) => ({
    ...region,
    nodes: region.nodes.map((node) => ({ ...node, http: `${node.name}:1`, peer: `${node.name}:2` })),
  }));
  await layout.change(regions, (await layout.agreed(optionsOf())).version, optionsOf());
  await until(cluster, 'the layout has changed', () => cluster.node('us-1').layoutProgress.phase === 'stable');
  cluster.simulated.remove(cluster.member(store));
}

/** `default` has one replica, and cannot be dropped. The survivors restart, as they do to learn a new machine's address. */
export function storeWithOnlyReplicasDies(): Promise<void> {
  return onCluster(
    { us: 4 },
    async (cluster) => {
      const keys = Array.from({ length: 20 }, (_none, at) => `key-${at}`);
      const readAll = async () =>
        (await Promise.all(keys.map((key) => cluster.get('us-1', key).catch(() => [])))).flat();
      for (const key of keys) await cluster.put('us-1', key, key);
      cluster.wipe('us-4');
      await restart(cluster, ['us-1', 'us-2', 'us-3']);
      const surviving = await readAll();
      ok(surviving.length > 0 && surviving.length < keys.length);
      await rejects(removeStore(cluster, 'us-4'), START_EMPTY);
      await rejects(cluster.node('us-1').service.layout.retire('us-4', optionsOf()), START_EMPTY);
      await cluster.start('us-4');
      deepStrictEqual(await checkAlarmsClear(cluster.simulated), [ACCEPT_LOSS]);
      await removeStore(cluster, 'us-4');
      deepStrictEqual(await checkAlarmsClear(cluster.simulated), []);
      deepStrictEqual(await readAll(), surviving);
    },
    withOldDefaults,
  );
}

/** The survivor is no majority, so it cannot retire the other. */
export function oneOfTwoStoresDies(): Promise<void> {
  return onCluster({ us: 1, eu: 1 }, async (cluster) => {
    await createLocks(cluster);
    await cluster.put('us-1', 'lock', 'kept', LOCKS);
    cluster.wipe('eu-1');
    await cluster.settle();
    await rejects(cluster.node('us-1').service.layout.retire('eu-1', optionsOf()), START_EMPTY);
    await cluster.start('eu-1');
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), []);
    deepStrictEqual(await cluster.get('eu-1', 'lock', LOCKS), ['kept']);
  });
}

async function nextVersion(cluster: TestCluster): Promise<number> {
  return Number((await cluster.put('us-1', 'lock', 'taken', LOCKS)).head.version);
}

/** The only database fails over to an outdated standby, and the operator accepts the loss. Then `goBack` returns to the original. */
function onOriginalDatabase(goBack: (cluster: TestCluster, original: SimulatedServer) => Promise<void>): Promise<void> {
  return onCluster({ us: { sharing: 2 } }, async (cluster) => {
    await createLocks(cluster);
    await cluster.settle();
    const database = cluster.member('us-1').disk as SimulatedServer;
    const other = database.copy();
    await cluster.put('us-1', 'order', 'paid', LOCKS);
    await cluster.put('us-1', 'cart', 'full');
    await cluster.settle();
    cluster.crash('us-2');
    database.swapWith(other);
    await nextVersion(cluster).catch(() => undefined);
    await restart(cluster, ['us-2']);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), [ACCEPT_LOSS]);
    const discarded = await nextVersion(cluster);
    await goBack(cluster, other);
    await acceptLoss(cluster, 'us-1');
    ok((await nextVersion(cluster)) > discarded, 'a fencing token has come twice');
    if (!cluster.member('us-2').process) await restart(cluster, ['us-2'], other);
    // The other node reports its new state with its next ping.
    await cluster.time.sleep(1_500);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), []);
    for (const node of SHARING) {
      deepStrictEqual(await cluster.get(node, 'order', LOCKS), ['paid']);
      deepStrictEqual(await cluster.get(node, 'cart'), ['full']);
    }
  });
}

export function onlyStoreGoesBackNodeByNode(): Promise<void> {
  return onOriginalDatabase(async (cluster, original) => {
    await restart(cluster, ['us-1'], original);
    await rejects(acceptLoss(cluster, 'us-1'), { code: 'LAYOUT_CONFLICT', message: /us-2/ });
    await restart(cluster, ['us-2'], original);
  });
}

export function onlyStoreGoesBackWithOneNode(): Promise<void> {
  return onOriginalDatabase(async (cluster, original) => {
    await restart(cluster, ['us-1'], original);
    cluster.crash('us-2');
    await restart(cluster, ['us-1']);
    deepStrictEqual(await stateOf(cluster, 'us-1'), 'shut-out');
  });
}

export function onlyStoreGoesBackUnderRunningNodes(): Promise<void> {
  return onOriginalDatabase(async (cluster, original) => {
    (cluster.member('us-1').disk as SimulatedServer).swapWith(original);
    await nextVersion(cluster).catch(() => undefined);
    await cluster.settle();
    await rejects(acceptLoss(cluster, 'us-1'), { message: /restart them/ });
    await restart(cluster, SHARING);
  });
}

/** The other store has continued without it, but it still has the only copy of a key. */
export function fencedDiskIsOpenedAsCopy(): Promise<void> {
  return onCluster({ us: 1, eu: 1 }, async (cluster) => {
    const { simulated } = cluster;
    const [file, original] = [simulated.layout, cluster.disk('us-1')];
    await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1 } }, optionsOf());
    await cluster.put('us-1', 'cart', 'full', { in: 'near' });
    await cluster.settle();
    cluster.wipe('us-1');
    await cluster.start('us-1');
    deepStrictEqual(await checkAlarmsClear(simulated), [ACCEPT_LOSS]);
    // A cluster file that omits the other store does not make this one the only store.
    for (const layout of [file, layoutOf({ us: 1 })]) {
      simulated.layout = layout;
      await restart(cluster, ['us-1'], original);
      await rejects(acceptLoss(cluster, 'us-1'), { code: 'LAYOUT_CONFLICT', message: /separate cluster/ });
      deepStrictEqual(await stateOf(cluster, 'us-1'), 'shut-out');
      cluster.crash('eu-1');
    }
    simulated.layout = { ...layoutOf({ us: 1 }), cluster: 'copy' };
    simulated.adoptStore = file.cluster;
    await restart(cluster, ['us-1']);
    deepStrictEqual(await cluster.get('us-1', 'cart', { in: 'near' }), ['full']);
    simulated.layout = file;
    await rejects(restart(cluster, ['us-1']), /cannot rejoin/);
  });
}

/** The nodes remember a newer definition than the database has. */
export function onlyDatabaseLosesDefinitions(): Promise<void> {
  return onCluster({ us: { sharing: 2 } }, async (cluster) => {
    const database = cluster.member('us-1').disk as SimulatedServer;
    const standby = database.copy();
    await createLocks(cluster);
    const lost = await nextVersion(cluster);
    database.swapWith(standby);
    await nextVersion(cluster).catch(() => undefined);
    deepStrictEqual(await checkAlarmsClear(cluster.simulated), [ACCEPT_LOSS]);
    ok((await nextVersion(cluster)) > lost, 'a fencing token has come twice');
    await restart(cluster, SHARING);
    const namespaces = cluster.node('us-1').service.namespaces.all();
    deepStrictEqual(namespaces.find(({ name }) => name === LOCKS.in)?.mode, 'strong');
  });
}
