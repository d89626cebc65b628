// Clients and operators use a store that is known to have lost rows. They get the whole result, or are told that they cannot.

import { deepStrictEqual, equal, match, ok, rejects } from 'node:assert';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { ALL_KEYS, fillShop, listedAt, loseKeyAt, SHOP } from './incomplete-store.testing.ts';
import { COMPARED_MS, refill } from './lost-rows.testing.ts';
import { createNamespace, deleteKey, LOCKS, unlessRejected, until, withoutStream } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

const TWO_REGIONS = { us: 1, eu: 1 };
const ASKS_FOR_REFILL = { code: 'REPLICA_UNAVAILABLE', message: /us-1/ };

/** Plays in three regions, after us-1 has lost a key of a namespace that ap-1 does not hold. */
function withIncompleteUs(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await fillShop(cluster, { us: 1, eu: 1 });
    await loseKeyAt(cluster, 'eu-1', 'us-1');
    await play(cluster);
  });
}

/** Exports, SCAN, KEYS and DBSIZE are listings. They also have the writes that the store has not replicated yet. */
export function listingsHaveLostKeys(): Promise<void> {
  return withIncompleteUs(async (cluster) => {
    for (const node of ['us-1', 'eu-1', 'ap-1'])
      for (const level of ['eventual', 'session', 'quorum', 'strong'] as const)
        deepStrictEqual(await listedAt(cluster, node, level), ALL_KEYS, `at ${node}, level ${level}`);
    cluster.passes = withoutStream('us-1', 'eu-1');
    await cluster.put('us-1', 'new', 'one', SHOP);
    await deleteKey(cluster, 'us-1', 'kept', SHOP.in);
    deepStrictEqual(await listedAt(cluster, 'us-1'), ['lost', 'new']);
  });
}

export function listingFailsWithoutWholeReplica(): Promise<void> {
  return withIncompleteUs(async (cluster) => {
    cluster.crash('eu-1');
    await rejects(listedAt(cluster, 'us-1'), { code: 'REPLICA_UNAVAILABLE' });
    await cluster.settle();
    await rejects(listedAt(cluster, 'us-1'), ASKS_FOR_REFILL);
  });
}

/** The store has a new id by then, but not its rows. */
export function listingFailsInInterruptedRefill(): Promise<void> {
  return withIncompleteUs(async (cluster) => {
    cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch';
    await refill(cluster, 'us-1', 'us-1');
    deepStrictEqual(await listedAt(cluster, 'us-1'), ALL_KEYS);
    cluster.crash('eu-1');
    await cluster.settle();
    for (const node of ['us-1', 'ap-1']) await rejects(listedAt(cluster, node), ASKS_FOR_REFILL);
  });
}

/** No other store could add anything to such a listing. Its receipt makes an export fail at its end. */
export function onlyReplicaIsStillListed(): Promise<void> {
  return withIncompleteUs(async (cluster) => {
    await createNamespace(cluster, 'local', { placement: { us: 1 } });
    await cluster.put('us-1', 'here', 'one', { in: 'local' });
    await cluster.settle();
    const { items, receipt } = await cluster
      .node('us-1')
      .service.listing.list('local', { prefix: '', limit: 9 }, optionsOf());
    equal(items.length, 1);
    equal(receipt.stalenessMs, null);
    equal(receipt.mayMissKeys, true);
  });
}

export function majorityOfIncompleteStoresIsNotEnough(): Promise<void> {
  return onCluster({ us: 2, eu: 1 }, async (cluster) => {
    await fillShop(cluster, { us: 2, eu: 1 });
    await loseKeyAt(cluster, 'eu-1', 'us-1', 'us-2');
    for (const level of ['eventual', 'quorum'] as const)
      deepStrictEqual(await listedAt(cluster, 'us-1', level), ALL_KEYS);
    cluster.crash('eu-1');
    await cluster.settle();
    await rejects(listedAt(cluster, 'us-1', 'quorum'), ASKS_FOR_REFILL);
    await rejects(cluster.get('us-1', 'lost', { ...SHOP, level: 'quorum' }), { code: 'QUORUM_UNAVAILABLE' });
  });
}

/** FLUSHDB is such a delete. */
export function prefixDeleteReachesLostKeys(): Promise<void> {
  return withIncompleteUs(async (cluster) => {
    const page = await cluster.node('us-1').service.listing.deletePage(SHOP.in, { prefix: '', limit: 9 }, optionsOf());
    equal(page.deleted, ALL_KEYS.length);
    await cluster.settle();
    deepStrictEqual(await listedAt(cluster, 'eu-1'), []);
  });
}

/** The nearest other replica has lost the key too. */
export function deleteFindsKeyAtWholeReplica(): Promise<void> {
  return onCluster({ us: 2, eu: 1 }, async (cluster) => {
    await fillShop(cluster, { us: 2, eu: 1 });
    await loseKeyAt(cluster, 'eu-1', 'us-1', 'us-2');
    await deleteKey(cluster, 'us-1', 'lost', SHOP.in);
    await cluster.settle();
    deepStrictEqual(await listedAt(cluster, 'eu-1'), ['kept']);
  });
}

export function readsFindLostKey(): Promise<void> {
  return onCluster({ us: 2, eu: 1 }, async (cluster) => {
    await createNamespace(cluster, SHOP.in, { placement: { us: 1, eu: 1 } });
    await cluster.put('us-1', 'lost', 'one', SHOP);
    await cluster.settle();
    const holds = (node: string): boolean =>
      [...cluster.disk(node).durableKeys()].some((key) => key.endsWith('\0lost'));
    const replica = holds('us-1') ? 'us-1' : 'us-2';
    await loseKeyAt(cluster, 'eu-1', replica);
    for (const node of ['us-1', 'us-2'])
      for (const level of ['eventual', 'session'] as const)
        deepStrictEqual(await cluster.get(node, 'lost', { ...SHOP, level }), ['one'], `at ${node}, level ${level}`);
    cluster.crash('eu-1');
    await cluster.settle();
    for (const node of ['us-1', 'us-2'])
      await rejects(cluster.get(node, 'lost', { ...SHOP, maxStalenessMs: 60_000 }), { code: 'TOO_STALE' });
  });
}

/** The store that the read turns to has all recent writes, unlike the reader's own. */
export function boundedReadDoesNotTurnToIncompleteStore(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await fillShop(cluster);
    await loseKeyAt(cluster, 'eu-1', 'us-1');
    cluster.passes = withoutStream('ap-1', 'eu-1');
    await cluster.put('ap-1', 'new', 'one', SHOP);
    await cluster.time.sleep(20_000);
    const read = cluster.get('eu-1', 'lost', { ...SHOP, maxStalenessMs: 5_000 });
    deepStrictEqual((await unlessRejected(read)) ?? ['one'], ['one']);
  });
}

/** To the stores, this looks as if the others had deleted the key, and ap-1 had got its old row back. */
export function accusedMajorityReadsItsOwnRows(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await fillShop(cluster);
    await loseKeyAt(cluster, 'ap-1', 'us-1', 'eu-1');
    deepStrictEqual(await cluster.get('us-1', 'lost', SHOP), []);
  });
}

export function localReadsFindLostStrongKey(): Promise<void> {
  return onCluster({ us: { sharing: 2 }, eu: 1, ap: 1 }, async (cluster) => {
    await fillShop(cluster);
    await loseKeyAt(cluster, 'eu-1', 'us-1');
    await createNamespace(cluster, LOCKS.in, { mode: 'strong', localReads: 'all' });
    // These reads would confirm under a lease that the key is absent.
    for (let reads = 0; reads < 20; reads++, await cluster.time.sleep(500)) await cluster.get('us-1', 'lock', LOCKS);
    await cluster.put('eu-1', 'lock', 'held', LOCKS);
    await cluster.time.sleep(500);
    cluster.member('us-1').disk.loseRows((key) => key.endsWith('\0lock'));
    for (const level of ['eventual', 'strong'] as const)
      deepStrictEqual(await cluster.get('us-1', 'lock', { ...LOCKS, level }), ['held'], `at level ${level}`);
  });
}

/** One watcher took its snapshot before the loss was known, and the other afterwards. */
export function watchersGetLostKeys(): Promise<void> {
  return onCluster(TWO_REGIONS, async (cluster) => {
    await fillShop(cluster);
    const [early, late] = [new Watcher(cluster, SHOP.in), new Watcher(cluster, SHOP.in)];
    cluster.crash('us-1');
    cluster.disk('us-1').loseRows((key) => key.endsWith('\0lost'));
    await cluster.start('us-1');
    await cluster.settle();
    await early.connect('us-1');
    await cluster.settle();
    await cluster.node('eu-1').service.storeComparison.compareRegions(undefined, undefined, optionsOf());
    await cluster.settle();
    await late.connect('us-1');
    for (const { keys } of [early, late]) deepStrictEqual(keys, new Set(ALL_KEYS));
  });
}

export function watcherIsRejectedWithoutWholeReplica(): Promise<void> {
  return withIncompleteUs(async (cluster) => {
    cluster.crash('eu-1');
    await cluster.settle();
    await rejects(new Watcher(cluster, SHOP.in).connect('us-1'), { code: 'REPLICA_UNAVAILABLE' });
  });
}

/** A reader that starts over discards the keys that the feed does not list. One that continues misses nothing. */
export function changeFeedDoesNotStartOver(): Promise<void> {
  return onCluster(TWO_REGIONS, async (cluster) => {
    const feedAfter = (since: number) => cluster.node('us-1').service.changeFeed.after(since, 100, SHOP.in);
    const keysAfter = async (since: number) => (await feedAfter(since)).changes.map(({ record }) => record.key).sort();
    await fillShop(cluster);
    const { upTo } = await feedAfter(0);
    await loseKeyAt(cluster, 'eu-1', 'us-1');
    await rejects(feedAfter(0), ASKS_FOR_REFILL);
    await cluster.put('us-1', 'new', 'one', SHOP);
    deepStrictEqual(await keysAfter(upTo), ['new']);
    await refill(cluster, 'us-1', 'us-1');
    await cluster.time.sleep(COMPARED_MS);
    deepStrictEqual(await keysAfter(0), [...ALL_KEYS, 'new']);
  });
}

/** A delete that came before the loss was known has found nothing, and left the key in the other regions. */
export function erasureIsNotReportedAsDone(): Promise<void> {
  return withIncompleteUs(async (cluster) => {
    const problemAt = async (node: string): Promise<string | null> => {
      const { erasure } = cluster.node(node).service;
      await erasure.begin('erase');
      await until(cluster, 'the erasure ends', () => erasure.status().phase === 'ended');
      return erasure.status().problem;
    };
    for (const node of ['us-1', 'eu-1']) match(String(await problemAt(node)), /meridian layout refill us-1/);
    await refill(cluster, 'us-1', 'us-1');
    await cluster.time.sleep(COMPARED_MS);
    equal(await problemAt('us-1'), null);
  });
}

export function comparisonNamesIncompleteStore(): Promise<void> {
  return withIncompleteUs(async (cluster) => {
    const compareAt = (node: string) =>
      cluster.node(node).service.storeComparison.compareRegions(undefined, undefined, optionsOf());
    for (const node of ['us-1', 'eu-1']) deepStrictEqual((await compareAt(node)).incompleteStores, ['us-1']);
    await refill(cluster, 'us-1', 'us-1');
    await cluster.time.sleep(COMPARED_MS);
    ok(!('incompleteStores' in (await compareAt('eu-1'))));
  });
}
