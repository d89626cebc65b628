// Changes at a time when a watcher, or a read that waits, is not listening.

import { deepStrictEqual, ok } from 'node:assert';
import type { LongPollOptions } from '@meridian/server/node/service/watch';
import {
  codeOf,
  onCluster,
  optionsOf,
  THREE_REGIONS,
  valuesOf,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, KEYS, removeSoon, untilRemoved } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

const waitingForValue = (waitMs: number): LongPollOptions => ({
  waitMs,
  isNewToClient: ({ values }) => values.length > 0,
  reidentify: () => ({ checkAhead: () => undefined }),
  ended: new Promise(() => undefined),
});

/** A value expires and is removed while its watcher is away. The watcher must not keep it when it resumes. */
export function valueExpiresWhileWatcherIsAway(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      const value = { body: Buffer.from('value'), contentType: 'text/plain', ttlSeconds: 5 };
      await cluster.node('us-1').service.keyValues.put('default', 'key', value, undefined, optionsOf());
      const watcher = new Watcher(cluster);
      await watcher.connectUntil('us-1', 'ready');
      const before = watcher.keys;
      await untilRemoved(cluster, ['us-1'], 'key');
      await watcher.connect('us-1');
      deepStrictEqual([before, watcher.keys], [new Set(['key']), new Set()], 'a watcher misses an expiry');
    },
    removeSoon,
  );
}

/**
 * A watcher moves twice in a row, is reset for that, and loses its connection right after it has dropped its keys. It must get them again
 * at the node before, where its earlier cursor would still be good.
 */
export function connectionBreaksRightAfterReset(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    for (const key of KEYS) await cluster.put('us-1', key, 'value');
    await cluster.settle();
    const watcher = new Watcher(cluster);
    await watcher.connect('us-1');
    await watcher.connectUntil('eu-1', 'moved');
    await watcher.connectUntil('ap-1', 'reset');
    await watcher.connect('eu-1');
    deepStrictEqual(watcher.keys, new Set(KEYS), 'a watcher lacks keys after a reset');
  });
}

/**
 * A read waits for a key in a distant region, and a write comes at each moment around its start. It must return promptly each time.
 */
export function writeComesWhileReadBeginsToWait(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const { time } = cluster;
    await createNamespace(cluster, 'far', { placement: { us: 1 } });
    const waiting = waitingForValue(5_000);
    for (let delayMs = 0; delayMs <= 300; delayMs += 25) {
      const [key, beganAtMs] = [`after-${delayMs}`, time.nowMs];
      const [response] = await Promise.all([
        cluster.node('ap-1').service.watches.readWhenChanged('far', key, waiting, optionsOf()),
        time.sleep(delayMs).then(() => cluster.put('us-1', key, 'value', { in: 'far' })),
      ]);
      deepStrictEqual(valuesOf(response), ['value'], 'a read that waits misses a write');
      ok(time.nowMs - beganAtMs < 2_000, `a read waits on after a write that came ${delayMs} ms after it`);
    }
  });
}

/** A region has two replicas. A read begins to wait at one of them, when only the other, which its watch follows, has a write. */
export function replicaLagsWhenReadBeginsToWait(): Promise<void> {
  return onCluster({ us: 2, eu: 1 }, async (cluster) => {
    const { time } = cluster;
    await createNamespace(cluster, 'double', { placement: { us: 2 } });
    await cluster.settle();
    const decider = (await cluster.put('us-1', 'any', 'value', { in: 'double' })).head.receipt.node;
    const other = decider === 'us-1' ? 'us-2' : 'us-1';
    const waiting = waitingForValue(8_000);
    for (const key of KEYS) {
      await cluster.settle();
      const beganAtMs = time.nowMs;
      cluster.passes = (from, _to, { kind }) =>
        from !== decider || (kind !== 'replicationBatch' && kind !== 'request') || time.nowMs > beganAtMs + 300;
      const written = codeOf(cluster.put(decider, key, 'value', { in: 'double' }));
      await time.sleep(50);
      await cluster.node(other).service.watches.readWhenChanged('double', key, waiting, optionsOf());
      ok(time.nowMs - beganAtMs < 6_000, 'a read waits on after a write that its replica got late');
      await written;
    }
  });
}

/**
 * A node crashes just after some writes, and misses others while it is down. A watcher that begins there right after its restart must have
 * them all when it is told that it is ready.
 */
export async function watcherBeginsAtRestartedNode(): Promise<void> {
  for (const mode of ['eventual', 'strong'] as const) await beginAtRestartedNode(mode);
}

function beginAtRestartedNode(mode: 'eventual' | 'strong'): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createNamespace(cluster, 'flags', { mode });
    await cluster.put('us-1', 'before', 'value', { in: 'flags' });
    await cluster.time.sleep(1_000);
    cluster.crash('eu-1');
    await cluster.put('us-1', 'meanwhile', 'value', { in: 'flags' });
    await cluster.start('eu-1');
    const watcher = new Watcher(cluster, 'flags');
    while ((await codeOf(watcher.connectUntil('eu-1', 'ready'))) !== 'no error') await cluster.time.sleep(10);
    deepStrictEqual(watcher.keys, new Set(['before', 'meanwhile']), 'a watcher is ready without all keys');
  });
}
