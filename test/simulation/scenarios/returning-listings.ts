// Listings while a store is back, but has yet to get the writes that its region made without it.

import { deepStrictEqual, ok } from 'node:assert';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import { carries } from '@meridian/core/protocol/messages.testing';
import { onCluster, optionsOf, type Regions, type TestCluster } from '@meridian/server/node/cluster.testing';
import type { KeyRange } from '@meridian/server/node/service/key-values';
import type { RequestOptions } from '@meridian/server/node/service/request';
import { createNamespace, deleteKey, KEYS, until } from './staging.testing.ts';

const SHOP = { in: 'shop' };
const OLD = KEYS.map((key) => `old-${key}`).sort();
const NEW = KEYS.map((key) => `new-${key}`).sort();

/** While us-2 is down, clients of us-1 delete the old keys and write the new ones. No stream reaches us-2 afterwards. */
function withoutUs2(
  play: (cluster: TestCluster) => Promise<void>,
  regions: Regions = { us: 2, eu: 1 },
  placement: object = { us: 1, eu: 1 },
  tag = '',
): Promise<void> {
  return onCluster(regions, async (cluster) => {
    await createNamespace(cluster, SHOP.in, { placement: placement as Placement });
    for (const key of OLD) await cluster.put('us-1', tag + key, 'x', SHOP);
    await cluster.time.sleep(1_000);
    cluster.crash('us-2');
    cluster.passes = (_from, to, { kind }) => to !== 'us-2' || kind !== 'replicationBatch';
    await cluster.time.sleep(3_000);
    for (const key of OLD) await deleteKey(cluster, 'us-1', tag + key, SHOP.in);
    for (const key of NEW) await cluster.put('us-1', tag + key, 'x', SHOP);
    await cluster.time.sleep(1_000);
    await play(cluster);
  });
}

function page(cluster: TestCluster, node: string, range: Partial<KeyRange> = {}, more: Partial<RequestOptions> = {}) {
  return cluster.node(node).service.listing.list(SHOP.in, { prefix: '', limit: 100, ...range }, optionsOf(more));
}

async function listed(...[cluster, node, range, more]: Parameters<typeof page>): Promise<readonly string[]> {
  const { items, cursor } = await page(cluster, node, range, more);
  const keys = items.map(({ key }) => key);
  return cursor === undefined ? keys : [...keys, ...(await listed(cluster, node, { ...range, cursor }, more))];
}

async function bringBack(cluster: TestCluster): Promise<void> {
  await cluster.start('us-2');
  await cluster.time.sleep(1_000);
}

function isReady(cluster: TestCluster): boolean {
  return cluster.node('us-2').service.status.isReady();
}

export function listingsNeverGoBackWhileNeighbourCatchesUp(): Promise<void> {
  return withoutUs2(async (cluster) => {
    await cluster.start('us-2');
    const listings: Promise<readonly string[]>[] = [];
    for (let at = 0; at < 100; at++) {
      if (at === 60) cluster.passes = () => true;
      listings.push(listed(cluster, 'us-1'));
      await cluster.time.sleep(at < 20 ? 5 : 50);
    }
    for (const keys of await Promise.all(listings)) deepStrictEqual(keys, NEW);
    await until(cluster, 'us-2 is ready', () => isReady(cluster));
    const { hops } = (await page(cluster, 'us-1')).receipt;
    deepStrictEqual([...new Set(hops.map(({ node }) => node))], ['us-2'], 'listings still leave the region');
  });
}

export function everyKindOfListingIsCompleteAtBothNodes(): Promise<void> {
  return withoutUs2(async (cluster) => {
    await bringBack(cluster);
    const atNode = async (node: string): Promise<void> =>
      deepStrictEqual(
        await Promise.all([
          listed(cluster, node, { limit: 5 }),
          listed(cluster, node, { limit: 5, isReverse: true }),
          listed(cluster, node, { withBodies: false, withConflicts: false }),
          listed(cluster, node, {}, { level: 'session' }),
        ]),
        [NEW, NEW.toReversed(), NEW, NEW],
      );
    await Promise.all(['us-1', 'us-2'].map(atNode));
  });
}

export function cursorSpansReturnOfStore(): Promise<void> {
  return withoutUs2(async (cluster) => {
    const { items, cursor } = await page(cluster, 'us-1', { limit: 2 });
    await bringBack(cluster);
    deepStrictEqual([...items.map(({ key }) => key), ...(await listed(cluster, 'us-1', { limit: 5, cursor }))], NEW);
  });
}

export function deletionOfPrefixMissesNoKeyWhileStoreCatchesUp(): Promise<void> {
  return withoutUs2(async (cluster) => {
    await bringBack(cluster);
    const { listing } = cluster.node('us-1').service;
    const { deleted } = await listing.deletePage(SHOP.in, { prefix: 'new-', limit: 100 }, optionsOf());
    deepStrictEqual(deleted, NEW.length);
    cluster.passes = () => true;
    await cluster.settle();
    for (const node of ['us-1', 'eu-1']) deepStrictEqual(await listed(cluster, node), []);
  });
}

/** With one tag in each run, so that us-2 holds all keys in one of them. */
const TAGS = ['{a}', '{b}'];

/** The other region has the writes from before the return, and only the returned store has those from after it. */
export async function listingAtReturnedNodeShowsWritesFromBeforeAndAfter(): Promise<void> {
  for (const prefix of TAGS)
    await withoutUs2(
      async (cluster) => {
        const [first, ...rest] = NEW.map((key) => prefix + key);
        await bringBack(cluster);
        deepStrictEqual(await listed(cluster, 'us-2', { prefix }), [first, ...rest]);
        cluster.passes = (from, to, { kind }) => (from !== 'us-2' && to !== 'us-2') || kind !== 'replicationBatch';
        await deleteKey(cluster, 'us-2', first as string, SHOP.in);
        await cluster.put('us-2', `${prefix}newest`, 'x', SHOP);
        for (const node of ['us-1', 'us-2'])
          deepStrictEqual(await listed(cluster, node, { prefix }), [...rest, `${prefix}newest`]);
      },
      undefined,
      undefined,
      prefix,
    );
}

export function returnedNodeListsWhatReplicasOfItsRegionHave(): Promise<void> {
  return withoutUs2(
    async (cluster) => {
      await cluster.start('us-2');
      deepStrictEqual(await listed(cluster, 'us-2'), NEW);
      await cluster.settle();
      ok(isReady(cluster));
      deepStrictEqual(await listed(cluster, 'us-2'), NEW);
    },
    { us: 3 },
    { us: 3 },
  );
}

export function listingSucceedsIfOtherRegionDoesNotRespond(): Promise<void> {
  return withoutUs2(async (cluster) => {
    await bringBack(cluster);
    const { passes } = cluster;
    cluster.passes = (from, to, message) => passes(from, to, message) && !(to === 'eu-1' && carries(message, 'scan'));
    const { items, cursor, receipt } = await page(cluster, 'us-1');
    ok(items.length > 0 && cursor === undefined && receipt.tookMs < 1_500);
    cluster.crash('eu-1');
    ok((await listed(cluster, 'us-1')).length > 0);
  });
}
