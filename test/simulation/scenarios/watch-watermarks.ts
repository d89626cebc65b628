// A watcher moves away from sources that lack some writes. It must get these from its new sources.

import { deepStrictEqual } from 'node:assert';
import { carries } from '@meridian/core/protocol/messages.testing';
import { onCluster, type TestCluster, THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, KEYS, withoutStream } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

const MISSED = 'a watcher that has moved misses a write';

/** Connects a watcher to us-1, and then writes `KEYS` in eu, whose stream does not reach the store `lagging`. */
async function watchBesideLag(cluster: TestCluster, lagging: string, namespace = 'default'): Promise<Watcher> {
  const watcher = new Watcher(cluster, namespace);
  await watcher.connect('us-1');
  await cluster.settle();
  cluster.passes = withoutStream('eu-1', lagging);
  for (const key of KEYS) await cluster.put('eu-1', key, 'value', { in: namespace });
  await cluster.settle();
  return watcher;
}

/** A watcher's source hears of another region's writes in pings, but does not get them. The watcher then moves to that region. */
export function watcherLeavesLaggingSource(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const watcher = await watchBesideLag(cluster, 'us-1');
    await watcher.connect('eu-1');
    deepStrictEqual(watcher.keys, new Set(KEYS), MISSED);
  });
}

/** A watcher reads the two stores of a region, of which only one gets the writes of another region. It then moves to that region. */
export function watcherLeavesRegionWithOneLaggingStore(): Promise<void> {
  return onCluster({ us: 2, eu: 1 }, async (cluster) => {
    const watcher = await watchBesideLag(cluster, 'us-2');
    await watcher.connect('eu-1');
    deepStrictEqual(watcher.keys, new Set(KEYS), MISSED);
  });
}

/** Both sources of a watcher hold all keys, and the one that lags crashes. The other must send the writes that it had left to that one. */
export function sourceTakesOverKeysOfLaggingOne(): Promise<void> {
  return onCluster({ us: 2, eu: 1 }, async (cluster) => {
    await createNamespace(cluster, 'double', { placement: { us: 2, eu: 1 } });
    const watcher = await watchBesideLag(cluster, 'us-2', 'double');
    cluster.crash('us-2');
    await cluster.settle();
    deepStrictEqual(watcher.keys, new Set(KEYS), MISSED);
  });
}

/**
 * The last write of a lost disk has not reached a watcher's source, and the comparison that would bring it is held up. The watcher then
 * moves to a store that has it.
 */
export function watcherLeavesSourceBeforeComparison(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    cluster.split('ap-1', 'us-1');
    await cluster.put('ap-1', 'key', 'value', { level: 'quorum' });
    cluster.wipe('ap-1');
    cluster.passes = (from, to, message) => ![from, to].includes('us-1') || !carries(message, 'digests');
    cluster.heal();
    await cluster.start('ap-1');
    await cluster.settle();
    const watcher = new Watcher(cluster);
    await watcher.connect('us-1');
    await cluster.settle();
    await watcher.connect('eu-1');
    deepStrictEqual(watcher.keys, new Set(['key']), MISSED);
  });
}
