// A layout change removes a node. Its clients must learn that in time to go elsewhere.

import { deepStrictEqual, ok } from 'node:assert';
import { layoutOf, onCluster, optionsOf, type Regions, type TestCluster } from '@meridian/server/node/cluster.testing';
import { beginChange } from '@meridian/server/node/layout/rebalance/changing-cluster.testing';
import { createNamespace, KEYS, LOCKS, unlessRejected, until } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

const SMALL = { us: 1, eu: 1, ap: 1 };
const LARGE = { us: 2, eu: 1, ap: 1 };
const DEPARTING = 'us-2';
const STOP_DELAY_MS = 5_000;

const phaseOf = (cluster: TestCluster): string => cluster.node('us-1').layoutProgress.phase;
const changeTo = (cluster: TestCluster, regions: Regions) => beginChange(cluster, layoutOf(regions).regions);
const cancel = (cluster: TestCluster) => cluster.node('us-1').service.layout.steer('cancel', optionsOf());

/** What load balancers and clients see of a node. */
function signalsOf(cluster: TestCluster, name: string) {
  const node = cluster.node(name);
  return { isReady: node.service.status.isReady(), isDraining: node.isDraining() };
}

/** Writes at the departing node until it rejects that, and checks its warning. */
async function expectWarning(cluster: TestCluster): Promise<void> {
  await until(cluster, 'the node is not ready', () => !signalsOf(cluster, DEPARTING).isReady);
  const sinceMs = cluster.time.nowMs;
  while (await unlessRejected(cluster.put(DEPARTING, 'key', 'value').then(() => true))) {
    deepStrictEqual(signalsOf(cluster, DEPARTING), { isReady: false, isDraining: true });
    deepStrictEqual(signalsOf(cluster, 'us-1'), { isReady: true, isDraining: false }, 'a node that stays drains');
    await cluster.time.sleep(100);
  }
  const warnedMs = cluster.time.nowMs - sinceMs;
  ok(warnedMs >= STOP_DELAY_MS, `a node rejects requests ${warnedMs} ms after it was last ready`);
}

export function departingNodeDrainsBeforeItRejects(): Promise<void> {
  return onCluster(LARGE, async (cluster) => {
    await changeTo(cluster, SMALL);
    await until(cluster, 'the keys are being copied', () => cluster.node(DEPARTING).layoutProgress.phase === 'copying');
    ok(signalsOf(cluster, DEPARTING).isReady, 'a node is out of service while keys are copied, which may take hours');
    await expectWarning(cluster);
  });
}

/** Its store stays, and the other node may do that store's work in the change. */
export function departingNodeOfSharedStoreDrains(): Promise<void> {
  return onCluster({ ...SMALL, us: { sharing: 2 } }, async (cluster) => {
    await changeTo(cluster, { ...SMALL, us: { sharing: 1 } });
    await expectWarning(cluster);
  });
}

/** The rollback has only its last two phases, and one region gets through them in less than the stop delay. */
export function addedNodeDrainsAfterCancel(): Promise<void> {
  return onCluster({ us: 1 }, async (cluster) => {
    await changeTo(cluster, { us: 2 });
    await until(cluster, 'the keys are copied', () => phaseOf(cluster) === 'both');
    ok(signalsOf(cluster, DEPARTING).isReady);
    await Promise.all([cancel(cluster), expectWarning(cluster)]);
  });
}

export function cancelEndsDeparture(): Promise<void> {
  return onCluster(LARGE, async (cluster) => {
    await changeTo(cluster, SMALL);
    await until(cluster, 'the node drains', cluster.node(DEPARTING).isDraining);
    deepStrictEqual((await cluster.node(DEPARTING).service.status.health()).state, 'departing');
    await cancel(cluster);
    await cluster.time.sleep(1_000);
    deepStrictEqual(signalsOf(cluster, DEPARTING), { isReady: true, isDraining: false });
  });
}

export function watchersLeaveDepartingNode(): Promise<void> {
  return onCluster(LARGE, async (cluster) => {
    await createNamespace(cluster, LOCKS.in, { mode: 'strong', keepDeletedSeconds: 30 });
    await cluster.time.sleep(12_000);
    const [moving, returning] = [new Watcher(cluster, LOCKS.in), new Watcher(cluster, LOCKS.in)];
    await Promise.all([moving.connect(DEPARTING), returning.connect(DEPARTING)]);
    await changeTo(cluster, SMALL);
    await until(cluster, 'the node drains', cluster.node(DEPARTING).isDraining);
    await cluster.time.sleep(2_000);
    deepStrictEqual(moving.failures, [], 'a watch ends before load balancers have noticed the departure');
    await cluster.time.sleep(1_500);
    deepStrictEqual(moving.failures, ['SHUTTING_DOWN'], 'a watch stays at a departing node');
    await Promise.all([moving.connect('eu-1'), returning.connect(DEPARTING)]);
    await cluster.time.sleep(2_000);
    deepStrictEqual(returning.failures, ['SHUTTING_DOWN'], 'a client without another node cannot watch');
    for (const key of KEYS) await cluster.put('us-1', key, 'value', LOCKS);
    await until(cluster, 'the change ends', () => phaseOf(cluster) === 'stable');
    deepStrictEqual([moving.resets, moving.keys], [['start'], new Set(KEYS)]);
  });
}

export function longPollEndsAtDepartingNode(): Promise<void> {
  return onCluster(LARGE, async (cluster) => {
    const waiting = {
      waitMs: 60_000,
      isNewToClient: () => false,
      reidentify: () => ({ checkAhead: () => undefined }),
      ended: new Promise<void>(() => undefined),
    };
    const { watches } = cluster.node(DEPARTING).service;
    const poll = unlessRejected(watches.readWhenChanged('default', 'key', waiting, optionsOf()));
    await changeTo(cluster, SMALL);
    ok((await poll) && phaseOf(cluster) !== 'stable', 'a long poll stays until its node has left');
  });
}
