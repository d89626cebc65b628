// Nodes stop gracefully and restart while a namespace is watched.

import { deepStrictEqual, ok } from 'node:assert';
import { carries } from '@meridian/core/protocol/messages.testing';
import { onCluster, optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import { restartGracefully, stopGracefully } from '../cluster/graceful-restart.ts';
import { createNamespace, KEYS } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

type Mode = 'eventual' | 'strong';

const NINE_NODES = { us: 3, eu: 3, ap: 3 };
const TAG = '{order}:';
const RELOADED = 'a graceful restart makes a watcher reload';
const MISSED = 'a watcher misses a change';

function inNamespace(mode: Mode, play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster(NINE_NODES, async (cluster) => {
    await createNamespace(cluster, mode, { mode, partitionBy: 'tag', keepDeletedSeconds: 30 });
    await cluster.time.sleep(3_000);
    await play(cluster);
  });
}

async function watching(cluster: TestCluster, mode: Mode, node: string, prefix = ''): Promise<Watcher> {
  const watcher = new Watcher(cluster, mode, prefix);
  await watcher.connect(node);
  return watcher;
}

/** Adds keys all over the partitions, and deletes some of the previous round. */
async function change(cluster: TestCluster, mode: Mode, node: string, keys: Set<string>, round: string): Promise<void> {
  const deleted = [...keys].slice(-2);
  const added = [...KEYS.slice(0, 4), TAG].map((key) => `${key}${round}`);
  const { keyValues } = cluster.node(node).service;
  await Promise.all([
    ...deleted.map((key) => keyValues.delete(mode, key, undefined, optionsOf({ level: 'quorum' }))),
    ...added.map((key) => cluster.put(node, key, 'value', { in: mode, level: 'quorum' })),
  ]);
  for (const key of deleted) keys.delete(key);
  for (const key of added) keys.add(key);
}

/** A watcher whose node stops connects to the node that has restarted last, as a load balancer may make it. */
function rollingRestart(mode: Mode): Promise<void> {
  return inNamespace(mode, async (cluster) => {
    const watchers: { node: string; prefix: string; watcher: Watcher }[] = [];
    for (const node of ['us-1', 'eu-2', 'ap-3'])
      for (const prefix of ['', TAG])
        watchers.push({ node, prefix, watcher: await watching(cluster, mode, node, prefix) });
    const keys = new Set<string>();
    let other = 'us-2';
    for (const member of cluster.simulated.members) {
      await restartGracefully(cluster.simulated, member, async () => {
        const leaving = watchers.filter(({ node }) => node === member.name);
        for (const one of leaving) one.node = other;
        await Promise.all([
          ...leaving.map(({ watcher }) => watcher.connect(other)),
          change(cluster, mode, other, keys, member.name),
          cluster.time.sleep(2_000),
        ]);
      });
      other = member.name;
    }
    await cluster.time.sleep(2_000);
    for (const { prefix, watcher } of watchers) {
      deepStrictEqual(watcher.resets, ['start'], RELOADED);
      deepStrictEqual(watcher.keys, new Set([...keys].filter((key) => key.startsWith(prefix))), MISSED);
    }
  });
}

export function strongWatchersOutlastRollingRestart(): Promise<void> {
  return rollingRestart('strong');
}

export function eventualWatchersOutlastRollingRestart(): Promise<void> {
  return rollingRestart('eventual');
}

/** Records the regions from which a node's watchers get pages during some seconds. */
async function regionsReadBy(cluster: TestCluster, node: string): Promise<ReadonlySet<string>> {
  const regions = new Set<string>();
  cluster.passes = (from, to, message) => {
    if (from === node && carries(message, 'watch')) regions.add(cluster.member(to).region);
    return true;
  };
  await cluster.time.sleep(1_000);
  return regions;
}

/** The restarted store has no watermark for as long as a second one is down. */
export function watcherMovesBackOnceThatIsSafe(): Promise<void> {
  return inNamespace('strong', async (cluster) => {
    const watcher = await watching(cluster, 'strong', 'us-1');
    await restartGracefully(cluster.simulated, cluster.member('us-2'), () => cluster.time.sleep(1_000));
    await restartGracefully(cluster.simulated, cluster.member('ap-1'), () => cluster.time.sleep(20_000));
    deepStrictEqual(watcher.moves, 1, 'a watcher moves to a store that could not let it move again');
    await cluster.time.sleep(18_000);
    deepStrictEqual(await regionsReadBy(cluster, 'us-1'), new Set(['us']), 'a watcher stays in a distant region');
    deepStrictEqual([watcher.moves, watcher.resets], [2, ['start']]);
  });
}

/** The watcher begins at a store that has just restarted, so it has no watermark when another of its sources stops. */
export function forcedMoveWithoutWatermarkResets(): Promise<void> {
  return inNamespace('strong', async (cluster) => {
    const keys = new Set<string>();
    await restartGracefully(cluster.simulated, cluster.member('us-2'), () => cluster.time.sleep(1_000));
    const watcher = await watching(cluster, 'strong', 'us-1');
    await change(cluster, 'strong', 'eu-1', keys, 'before');
    await stopGracefully(cluster.simulated, cluster.member('us-3'));
    await change(cluster, 'strong', 'eu-1', keys, 'after');
    await cluster.time.sleep(2_000);
    ok(watcher.resets.includes('no-cut'), 'a watcher moves without a watermark');
    deepStrictEqual(watcher.keys, keys, MISSED);
  });
}
