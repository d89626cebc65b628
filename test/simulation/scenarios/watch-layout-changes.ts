// A store is added while a strong namespace is watched. Its watermark takes longer than a change with little to copy.

import { deepStrictEqual, ok } from 'node:assert';
import type { LayoutRegion } from '@meridian/core/cluster/placement/layout';
import {
  layoutOf,
  onCluster,
  optionsOf,
  type Regions,
  type TestCluster,
  THREE_REGIONS,
} from '@meridian/server/node/cluster.testing';
import { beginChange } from '@meridian/server/node/layout/rebalance/changing-cluster.testing';
import { createNamespace, KEYS, LOCKS, until } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

const WITH_ADDED_STORE = layoutOf({ us: 2, eu: 1, ap: 1 }).regions;
const RELOADED = 'adding a store makes a watcher reload';
const MISSED = 'a watcher misses a change';

function withStrongKeys(
  play: (cluster: TestCluster) => Promise<void>,
  regions: Regions = THREE_REGIONS,
): Promise<void> {
  return onCluster(regions, async (cluster) => {
    await createNamespace(cluster, LOCKS.in, { mode: 'strong', keepDeletedSeconds: 30 });
    for (const key of KEYS) await cluster.put('eu-1', key, 'value', LOCKS);
    await cluster.time.sleep(12_000);
    await play(cluster);
  });
}

async function watching(cluster: TestCluster, node = 'us-1'): Promise<Watcher> {
  const watcher = new Watcher(cluster, LOCKS.in);
  await watcher.connect(node);
  return watcher;
}

const phaseOf = (cluster: TestCluster): string => cluster.node('us-1').layoutProgress.phase;

/** Adds the store, and returns how long the change has taken. */
async function addStore(cluster: TestCluster, regions = WITH_ADDED_STORE): Promise<number> {
  await beginChange(cluster, regions);
  const beganAtMs = cluster.time.nowMs;
  await until(cluster, 'the change ends', () => phaseOf(cluster) === 'stable');
  return cluster.time.nowMs - beganAtMs;
}

export function strongWatcherOutlastsAddedStore(): Promise<void> {
  return withStrongKeys(async (cluster) => {
    const [watcher, keys] = [await watching(cluster), [...KEYS]];
    await beginChange(cluster, WITH_ADDED_STORE);
    for (let round = 0; phaseOf(cluster) !== 'stable'; round++) {
      keys.push(`added-${round}`);
      await cluster.put('eu-1', `added-${round}`, 'value', LOCKS);
      const deleted = keys.shift() as string;
      await cluster.node('eu-1').service.keyValues.delete(LOCKS.in, deleted, undefined, optionsOf({ level: 'strong' }));
      await cluster.time.sleep(500);
    }
    await cluster.time.sleep(2_000);
    deepStrictEqual([watcher.resets, watcher.moves], [['start'], 1], RELOADED);
    deepStrictEqual(watcher.keys, new Set(keys), MISSED);
  });
}

/** Either node of the database may be the one that does its work in the change. */
export async function strongWatcherOfSharedStoreOutlastsAddedStore(): Promise<void> {
  const shared = { us: { sharing: 2 }, eu: 1 };
  const [us, eu] = layoutOf(shared).regions as [LayoutRegion, LayoutRegion];
  const [{ stores, nodes }] = layoutOf({ us: 3 }).regions as [LayoutRegion];
  const grown = { ...us, stores: [...us.stores, ...stores.slice(2)], nodes: [...us.nodes, ...nodes.slice(2)] };
  for (const node of ['us-1', 'us-2'])
    await withStrongKeys(async (cluster) => {
      const watcher = await watching(cluster, node);
      await addStore(cluster, [grown, eu]);
      deepStrictEqual([watcher.resets, watcher.moves], [['start'], 1], RELOADED);
    }, shared);
}

/** A retired store sends no more writes, so no watermark advances. */
export function changeGoesOnWithoutWatermark(): Promise<void> {
  return withStrongKeys(async (cluster) => {
    const watcher = await watching(cluster);
    await beginChange(cluster, WITH_ADDED_STORE);
    cluster.crash('ap-1');
    await cluster.time.sleep(6_000);
    await cluster.node('us-1').service.layout.retire('ap-1', optionsOf({ timeoutMs: 10_000 }));
    await until(cluster, 'the keys are copied', () => phaseOf(cluster) === 'both');
    const resetsBefore = watcher.resets.length;
    await cluster.time.sleep(35_000);
    deepStrictEqual(phaseOf(cluster), 'stable', 'a watcher blocks a layout change');
    deepStrictEqual(watcher.resets.slice(resetsBefore), ['no-cut'], 'a watcher moves without a watermark');
    deepStrictEqual(watcher.keys, new Set(KEYS), MISSED);
  });
}

export function changeWaitsOnlyForWatchedNamespaces(): Promise<void> {
  return withStrongKeys(async (cluster) => {
    const tookMs = await addStore(cluster);
    ok(tookMs < 17_000, `a change without watchers takes ${tookMs} ms`);
  });
}
