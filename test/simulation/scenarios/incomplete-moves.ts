// Keys move while a store is known to have lost rows. The change waits for the refill if it would rely on that store.

import { deepStrictEqual, equal, notEqual } from 'node:assert';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { ALL_KEYS, fillShop, listedAt, loseKeyAt, SHOP } from './incomplete-store.testing.ts';
import { refill } from './lost-rows.testing.ts';
import { until } from './staging.testing.ts';

/** Several times as long as a change that waits for nothing. */
const CHANGE_MS = 40_000;
const NODES = ['us-1', 'eu-1', 'ap-1'];

const statusAt = (cluster: TestCluster, node: string) => cluster.node(node).service.layout.status();

async function move(cluster: TestCluster, placement: object): Promise<void> {
  await cluster.node('eu-1').service.namespaces.put(SHOP.in, { placement: placement as Placement }, optionsOf());
}

async function expectWaitForRefill(cluster: TestCluster, store: string): Promise<void> {
  await cluster.time.sleep(CHANGE_MS);
  for (const { name } of cluster.simulated.alive) {
    const { phase, waitingFor } = statusAt(cluster, name);
    notEqual(phase, 'stable');
    deepStrictEqual(waitingFor, [{ store, reachable: true, needsRefill: true }]);
  }
}

async function expectEndWithAllKeys(cluster: TestCluster): Promise<void> {
  await cluster.time.sleep(CHANGE_MS);
  for (const node of NODES) {
    equal(statusAt(cluster, node).phase, 'stable');
    deepStrictEqual(await listedAt(cluster, node), ALL_KEYS);
  }
}

function withIncompleteUs(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await fillShop(cluster, { us: 1, eu: 1 });
    await loseKeyAt(cluster, 'eu-1', 'us-1');
    await play(cluster);
  });
}

export function moveOntoIncompleteStoreWaitsForRefill(): Promise<void> {
  return withIncompleteUs(async (cluster) => {
    await move(cluster, { us: 1 });
    await expectWaitForRefill(cluster, 'us-1');
    for (const node of NODES) deepStrictEqual(await listedAt(cluster, node), ALL_KEYS);
    await refill(cluster, 'eu-1', 'us-1');
    await expectEndWithAllKeys(cluster);
  });
}

export function waitingMoveIsCancelled(): Promise<void> {
  return withIncompleteUs(async (cluster) => {
    await move(cluster, { us: 1 });
    await expectWaitForRefill(cluster, 'us-1');
    await cluster.node('eu-1').service.layout.steer('cancel', optionsOf());
    await expectEndWithAllKeys(cluster);
  });
}

/** The store has done its work for the phase by then. */
export function lossIsFoundJustBeforeSwitch(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const { layout } = cluster.node('eu-1').service;
    await fillShop(cluster, { us: 1, eu: 1 });
    await move(cluster, { us: 1 });
    await until(cluster, 'the last phase before the switch', () => statusAt(cluster, 'eu-1').phase === 'rewriting');
    await layout.steer('pause', optionsOf());
    await cluster.settle();
    await loseKeyAt(cluster, 'eu-1', 'us-1');
    await layout.steer('resume', optionsOf());
    await expectWaitForRefill(cluster, 'us-1');
    await refill(cluster, 'eu-1', 'us-1');
    await expectEndWithAllKeys(cluster);
  });
}

export async function moveThatDoesNotRelyOnIncompleteStoreEnds(): Promise<void> {
  for (const placement of [{ ap: 1 }, { us: 1, eu: 1, ap: 1 }])
    await withIncompleteUs(async (cluster) => {
      await move(cluster, placement);
      await expectEndWithAllKeys(cluster);
    });
}

/** The new replica would pass for a whole one. The refill reports what is lost instead. */
export function moveDoesNotCopyFromIncompleteStoreAlone(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const { layout } = cluster.node('eu-1').service;
    await fillShop(cluster, { us: 1, ap: 1 });
    await loseKeyAt(cluster, 'ap-1', 'us-1');
    cluster.crash('ap-1');
    await cluster.settle();
    await layout.retire('ap-1', optionsOf());
    await move(cluster, { eu: 1 });
    await expectWaitForRefill(cluster, 'us-1');
    await refill(cluster, 'eu-1', 'us-1');
    await cluster.time.sleep(CHANGE_MS);
    deepStrictEqual((await layout.acceptLoss(optionsOf())).namespaces, [SHOP.in]);
    await cluster.time.sleep(CHANGE_MS);
    equal(statusAt(cluster, 'eu-1').phase, 'stable');
  });
}

export function removalOfWholeStoreWaitsForRefill(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await fillShop(cluster);
    await loseKeyAt(cluster, 'eu-1', 'us-1');
    const { layout } = cluster.node('eu-1').service;
    const regions = cluster.simulated.layout.regions.filter(({ name }) => name !== 'ap');
    const { version, incompleteStores } = await layout.plan(regions, optionsOf());
    deepStrictEqual(incompleteStores, ['us-1']);
    await layout.change(regions, version, optionsOf());
    await expectWaitForRefill(cluster, 'us-1');
    await refill(cluster, 'eu-1', 'us-1');
    await cluster.time.sleep(CHANGE_MS);
    equal(statusAt(cluster, 'eu-1').phase, 'stable');
    deepStrictEqual(await listedAt(cluster, 'us-1'), ALL_KEYS);
  });
}
