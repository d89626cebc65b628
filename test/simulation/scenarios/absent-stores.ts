// A read or a listing depends only on the replicas of its keys.

import { deepStrictEqual, strictEqual } from 'node:assert';
import { codeOf, optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import { PING_MS } from '@meridian/server/node/runtime/limits';
import type { KeyRange } from '@meridian/server/node/service/key-values';
import type { RequestOptions } from '@meridian/server/node/service/request';
import { inShop, orderAt, SECOND_STORES, SHOP, withSmallSecondStores } from './shop.testing.ts';
import { isolate, withoutStream } from './staging.testing.ts';

/** The keys that us-1 lists, or the code of its error. */
async function listed(cluster: TestCluster, range: Partial<KeyRange>, options: Partial<RequestOptions> = {}) {
  const { listing } = cluster.node('us-1').service;
  const keys: string[] = [];
  try {
    let cursor: string | undefined;
    do {
      const page = await listing.list(SHOP.in, { prefix: '', limit: 25, ...range, cursor }, optionsOf(options));
      keys.push(...page.items.map(({ key }) => key));
      ({ cursor } = page);
    } while (cursor);
    return keys;
  } catch (error) {
    return codeOf(Promise.reject(error));
  }
}

/** The absent store has taken a write that nobody else has, so its keys must fail. */
export function boundedReadsBesideAbsentStore(): Promise<void> {
  return inShop({}, async (cluster, orders) => {
    isolate(cluster, 'eu-2');
    await cluster.put('eu-2', orderAt(orders, 'eu-2').key, 'paid', SHOP);
    await cluster.settle();
    const bound = { maxStalenessMs: 3_000 };
    for (const { prefix, key, holders } of orders) {
      const isAffected = holders.includes('eu-2');
      const read = await codeOf(cluster.get('us-1', key, { ...SHOP, ...bound }));
      strictEqual(read, isAffected ? 'TOO_STALE' : 'no error', `a read of a key on ${holders.join()}`);
      deepStrictEqual(await listed(cluster, { prefix }, bound), isAffected ? 'TOO_STALE' : [key]);
    }
    const start = orderAt(orders, 'us-1', 'eu-1').prefix;
    const rest = orderAt(orders, 'us-2', 'eu-1').prefix;
    for (const range of [{}, { start }, { start: rest }]) strictEqual(await listed(cluster, range, bound), 'TOO_STALE');
  });
}

export function listingsOfTagsWithStoreDownInEachRegion(): Promise<void> {
  return inShop({}, async (cluster, orders) => {
    for (const node of SECOND_STORES) cluster.crash(node);
    await cluster.settle();
    for (const { prefix, key, holders } of orders) {
      const live = holders.filter((node) => !SECOND_STORES.includes(node)).length;
      for (const level of ['eventual', 'session'] as const)
        deepStrictEqual(await listed(cluster, { prefix }, { level }), live > 0 ? [key] : 'REPLICA_UNAVAILABLE');
      for (const level of ['quorum', 'strong'] as const)
        deepStrictEqual(await listed(cluster, { prefix }, { level }), live > 1 ? [key] : 'QUORUM_UNAVAILABLE');
    }
    strictEqual(await listed(cluster, {}), 'REPLICA_UNAVAILABLE', 'a listing leaves out keys that it cannot reach');
    const { prefix } = orderAt(orders, 'us-2', 'eu-2', 'ap-1');
    const { listing } = cluster.node('us-1').service;
    strictEqual((await listing.deletePage(SHOP.in, { prefix, limit: 10 }, optionsOf())).deleted, 1);
    deepStrictEqual(await listed(cluster, { prefix }), []);
  });
}

export function strongListingsOfTagsWithStoreDownInEachRegion(): Promise<void> {
  return inShop({ settings: { mode: 'strong' } }, async (cluster, orders) => {
    for (const node of SECOND_STORES) cluster.crash(node);
    await cluster.settle();
    for (const { prefix, key, holders } of orders) {
      const live = holders.filter((node) => !SECOND_STORES.includes(node)).length;
      deepStrictEqual(await listed(cluster, { prefix }, { level: 'strong' }), live > 1 ? [key] : 'QUORUM_UNAVAILABLE');
    }
  });
}

/** No region is complete, but each partition has a live replica. */
export function wholeListingWithStoreDownInEachRegion(): Promise<void> {
  return inShop({ prepare: withSmallSecondStores, customers: 100 }, async (cluster, orders) => {
    orderAt(orders, 'us-2');
    for (const node of SECOND_STORES) cluster.crash(node);
    await cluster.settle();
    const keys = orders.map(({ key }) => key).sort();
    deepStrictEqual(await listed(cluster, {}), keys);
    deepStrictEqual(await listed(cluster, { isReverse: true }, { level: 'session' }), keys.toReversed());
  });
}

/** A session has written at a store whose writes do not reach us-1. */
export function sessionListingWaitsOnlyForItsKeys(): Promise<void> {
  return inShop({}, async (cluster, orders) => {
    const [written, other] = [orderAt(orders, 'us-1', 'eu-2'), orderAt(orders, 'us-1', 'eu-1')];
    cluster.passes = withoutStream('eu-2', 'us-1');
    const { head } = await cluster.put('eu-2', `${written.prefix}invoice`, 'sent', SHOP);
    const options = { level: 'session', session: head.session } as const;
    deepStrictEqual(await listed(cluster, { prefix: other.prefix }, options), [other.key]);
    for (const prefix of [written.prefix, '']) {
      const keys = await listed(cluster, { prefix }, options);
      strictEqual(
        keys === 'SESSION_NOT_COVERED' || keys.includes(`${written.prefix}invoice`),
        true,
        'a write is missed',
      );
    }
  });
}

/** The pings of distant replicas may tell of a session's write before those of the replica that took it. */
export function sessionReadStaysInItsRegion(): Promise<void> {
  return inShop({}, async (cluster, orders) => {
    const { key } = orderAt(orders, 'us-2', 'eu-1');
    // The two now send their pings at different times.
    cluster.crash('eu-1');
    await cluster.time.sleep(PING_MS / 2);
    await cluster.start('eu-1');
    cluster.simulated.network.delayMs = (from, to) => (from.slice(0, 2) === to.slice(0, 2) ? 1 : 30);
    await cluster.settle();
    for (let round = 0; round < 40; round++) {
      const { session } = (await cluster.put('us-1', key, `${round}`, SHOP)).head;
      await cluster.time.sleep((round * 137) % PING_MS);
      const options = optionsOf({ level: 'session', session });
      const { head } = await cluster.node('us-1').service.keyValues.get(SHOP.in, key, options);
      strictEqual(head.receipt.region, 'us');
    }
  });
}
