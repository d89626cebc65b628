// A watcher depends only on the replicas of its keys.

import { deepStrictEqual, ok, strictEqual } from 'node:assert';
import { codeOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import { inShop, type Order, orderAt, SECOND_STORES, SHOP, withSmallSecondStores } from './shop.testing.ts';
import { deleteKey, removeSoon, untilRemoved, withoutStream } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

const REMOVING = { prepare: removeSoon, settings: { keepDeletedSeconds: 10 } };

async function watching(cluster: TestCluster, node: string, prefix = ''): Promise<Watcher> {
  const watcher = new Watcher(cluster, SHOP.in, prefix);
  await watcher.connect(node);
  return watcher;
}

/** Deletes the order, and waits until no replica has its tombstone. */
async function remove(cluster: TestCluster, { key, holders }: Order): Promise<void> {
  await deleteKey(cluster, 'us-1', key, SHOP.in);
  await untilRemoved(cluster, holders, key);
}

export function watchesOfTagsWithStoreDownInEachRegion(): Promise<void> {
  return inShop({}, async (cluster, orders) => {
    for (const node of SECOND_STORES) cluster.crash(node);
    await cluster.settle();
    for (const { prefix, key } of [orderAt(orders, 'us-1', 'eu-2', 'ap-2'), orderAt(orders, 'us-2', 'eu-2', 'ap-1')]) {
      const watcher = await watching(cluster, 'us-1', prefix);
      await cluster.put('us-1', `${prefix}invoice`, 'sent', SHOP);
      await cluster.time.sleep(1_000);
      deepStrictEqual(watcher.keys, new Set([key, `${prefix}invoice`]));
    }
    for (const prefix of [orderAt(orders, ...SECOND_STORES).prefix, ''])
      strictEqual(await codeOf(watching(cluster, 'us-1', prefix)), 'REPLICA_UNAVAILABLE');
  });
}

/** No region is complete, but each partition has a live replica. */
export function wholeWatchWithStoreDownInEachRegion(): Promise<void> {
  return inShop({ prepare: withSmallSecondStores, customers: 100 }, async (cluster, orders) => {
    const early = await watching(cluster, 'us-1');
    await cluster.settle();
    for (const node of SECOND_STORES) cluster.crash(node);
    await cluster.settle();
    const late = await watching(cluster, 'us-1');
    const added = [orderAt(orders, 'us-1'), orderAt(orders, 'us-2')].map(({ prefix }) => `${prefix}invoice`);
    for (const key of added) await cluster.put('us-1', key, 'sent', SHOP);
    await cluster.time.sleep(1_000);
    for (const { keys, resets } of [early, late]) {
      deepStrictEqual(keys, new Set([...orders.map(({ key }) => key), ...added]));
      deepStrictEqual(resets, ['start']);
    }
  });
}

/** Tombstones are removed while a store without the watched keys is down. Then the watcher loses its source. */
export function watcherMovesBesideUnrelatedOutage(): Promise<void> {
  return inShop(REMOVING, async (cluster, orders) => {
    const order = orderAt(orders, 'us-2', 'eu-1', 'ap-1');
    const watcher = await watching(cluster, 'us-1', order.prefix);
    await cluster.settle();
    cluster.crash('ap-2');
    await remove(cluster, order);
    ok((watcher.stalenessMs ?? Infinity) < 3_000, `a watcher may be ${watcher.stalenessMs} ms behind`);
    cluster.crash('us-2');
    await cluster.put('eu-1', `${order.prefix}invoice`, 'sent', SHOP);
    await cluster.settle();
    deepStrictEqual([watcher.resets, watcher.keys], [['start'], new Set([`${order.prefix}invoice`])]);
  });
}

/** Tombstones of other keys are removed while a source of the whole namespace is down. Then the watcher moves back to it. */
export function watcherOutlastsOutageOfSource(): Promise<void> {
  return inShop(REMOVING, async (cluster, orders) => {
    const watcher = await watching(cluster, 'us-1');
    await cluster.settle();
    cluster.crash('us-2');
    const removed = orderAt(orders, 'us-1');
    await remove(cluster, removed);
    // It needs some seconds to verify its disk, because it reaches only us-1 at first.
    for (const { name } of cluster.simulated.members) if (!name.startsWith('us')) cluster.split('us-2', name);
    await cluster.start('us-2');
    await cluster.time.sleep(2_000);
    cluster.heal();
    await cluster.settle();
    deepStrictEqual(watcher.resets, ['start']);
    deepStrictEqual(watcher.keys, new Set(orders.filter((order) => order !== removed).map(({ key }) => key)));
  });
}

/** The last write of a store that is down has not reached the watchers' source. They then move to a store that has it. */
export function watcherGetsLastWriteOfAbsentStore(): Promise<void> {
  return inShop({}, async (cluster, orders) => {
    const { prefix } = orderAt(orders, 'us-1', 'eu-2', 'ap-1');
    const watchers = [await watching(cluster, 'us-1', prefix), await watching(cluster, 'us-1')];
    await cluster.settle();
    cluster.passes = withoutStream('eu-2', 'us-1');
    await cluster.put('eu-2', `${prefix}invoice`, 'sent', { ...SHOP, level: 'quorum' });
    cluster.crash('eu-2');
    await cluster.settle();
    for (const watcher of watchers) {
      ok((watcher.stalenessMs ?? Infinity) > 5_000, 'a watcher claims a write that it lacks');
      await watcher.connect('ap-1');
      ok(watcher.has(`${prefix}invoice`), 'a watcher that has moved misses a write');
    }
  });
}

/** One watcher has its watermark from a time when eu-2 was left out. The other needs a write of eu-2, which their source never gets. */
export function watcherJoinsFeedOfOtherKeys(): Promise<void> {
  return inShop({}, async (cluster, orders) => {
    const { prefix } = orderAt(orders, 'us-1', 'eu-2', 'ap-1');
    cluster.crash('us-1');
    cluster.passes = withoutStream('eu-2', 'us-1');
    await cluster.put('eu-2', `${prefix}invoice`, 'sent', SHOP);
    await cluster.start('us-1');
    await cluster.settle();
    cluster.crash('eu-2');
    await watching(cluster, 'us-1', orderAt(orders, 'us-1', 'eu-1', 'ap-1').prefix);
    await cluster.settle();
    await cluster.start('eu-2');
    await cluster.settle();
    const watcher = await watching(cluster, 'us-1', prefix);
    await cluster.settle();
    await watcher.connect('ap-1');
    ok(watcher.has(`${prefix}invoice`), 'a watcher that has moved misses a write');
  });
}

/** One watcher has seen a write that is lost with the disk of its source. */
export function lostDiskResetsOnlyItsWatchers(): Promise<void> {
  return inShop({}, async (cluster, orders) => {
    const [held, other] = [orderAt(orders, 'us-2'), orderAt(orders, 'us-1')];
    const affected = await watching(cluster, 'us-1', held.prefix);
    const unaffected = await watching(cluster, 'us-1', other.prefix);
    await cluster.settle();
    for (const { name } of cluster.simulated.members) if (!name.startsWith('us')) cluster.split('us-2', name);
    await cluster.put('us-2', `${held.prefix}invoice`, 'sent', SHOP);
    await cluster.time.sleep(500);
    ok(affected.has(`${held.prefix}invoice`));
    affected.leave();
    cluster.wipe('us-2');
    cluster.heal();
    await cluster.start('us-2');
    await cluster.settle();
    await affected.connect('eu-1');
    deepStrictEqual(affected.keys, new Set([held.key]), 'a watcher keeps a write that was lost');
    deepStrictEqual(unaffected.resets, ['start']);
  });
}
