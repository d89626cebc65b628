// Deletes under last writer wins, at a store that has no value of the key.

import { deepStrictEqual, strictEqual } from 'node:assert';
import {
  cutOffRegion,
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, deleteKey, REMOVAL_MS, removeSoon, untilRemoved } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

const CACHE = { in: 'cache' };
const NODES = ['us-1', 'eu-1', 'ap-1'];

const createCache = (cluster: TestCluster) => createNamespace(cluster, CACHE.in, { conflict: 'lww' });

async function expectEverywhere(cluster: TestCluster, key: string, values: readonly string[]): Promise<void> {
  for (const { name } of cluster.simulated.members)
    deepStrictEqual(await cluster.get(name, key, CACHE), values, `${key} has the wrong value at ${name}`);
}

/** Two regions that cannot reach each other put and delete. Of the two nodes of `ap`, one must forward each delete. */
export function laterOfPutAndDeleteWins(): Promise<void> {
  const orders = [
    ['put', 'delete'],
    ['delete', 'put'],
    ['delete', 'put', 'delete'],
  ] as const;
  const cases = ['ap-1', 'ap-2'].flatMap((node) =>
    orders.map((order) => ({ node, order, key: `${node} ${order.join()}` })),
  );
  return onCluster({ us: 1, ap: 2 }, async (cluster) => {
    await createCache(cluster);
    cutOffRegion(cluster, 'ap');
    for (const { node, order, key } of cases)
      for (const step of order) {
        await cluster.time.sleep(50);
        if (step === 'put') await cluster.put('us-1', key, 'value', CACHE);
        else {
          const { existed } = await cluster.node(node).service.keyValues.delete(CACHE.in, key, undefined, optionsOf());
          strictEqual(existed, false, 'a delete reports a value that it has not found');
        }
      }
    cluster.heal();
    await cluster.time.sleep(REMOVAL_MS);
    for (const { order, key } of cases) await expectEverywhere(cluster, key, order.at(-1) === 'put' ? ['value'] : []);
  });
}

/** All replicas have the tombstone for longer than removal takes, while the earlier put is held up. */
export function tombstoneWaitsForEarlierPut(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await createCache(cluster);
      cluster.passes = (from, _to, { kind }) => !(from === 'us-1' && kind === 'replicationBatch');
      await cluster.put('us-1', 'key', 'value', CACHE);
      await cluster.time.sleep(50);
      await deleteKey(cluster, 'ap-1', 'key', CACHE.in);
      await cluster.time.sleep(REMOVAL_MS);
      cluster.passes = () => true;
      await cluster.time.sleep(REMOVAL_MS);
      await expectEverywhere(cluster, 'key', []);
    },
    removeSoon,
  );
}

/** The tombstones of keys that never had a value reach no watcher, need no quota, and are removed. */
export function deletesOfMissingKeysLeaveNoTrace(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await createNamespace(cluster, CACHE.in, { conflict: 'lww', quotaBytes: 2_000 });
      const watchers = NODES.map(() => new Watcher(cluster, CACHE.in));
      for (const [at, watcher] of watchers.entries()) await watcher.connect(NODES[at] as string);
      for (let at = 0; at < 40; at++)
        for (const node of ['ap-1', 'ap-1', 'us-1']) await deleteKey(cluster, node, `missing-${at}`, CACHE.in);
      await cluster.put('ap-1', 'key', 'value', CACHE);
      await cluster.settle();
      await deleteKey(cluster, 'us-1', 'key', CACHE.in);
      await cluster.settle();
      for (const { deletedKeys } of watchers) deepStrictEqual(deletedKeys, ['key'], 'a watcher gets the wrong deletes');
      await untilRemoved(cluster, NODES, 'missing-39');
    },
    removeSoon,
  );
}

/** ap-1 removes the tombstone of a value, and deletes the key again. That replaces the tombstone that a watcher of us-1 has yet to read. */
export function watcherLearnsOfReplacedTombstone(): Promise<void> {
  return onCluster(
    THREE_REGIONS,
    async (cluster) => {
      await createCache(cluster);
      cluster.simulated.removeEveryMs = 100;
      cluster.crash('ap-1');
      await cluster.start('ap-1');
      await cluster.put('us-1', 'key', 'value', CACHE);
      await cluster.settle();
      const watcher = new Watcher(cluster, CACHE.in);
      await watcher.connect('us-1');
      watcher.leave();
      await deleteKey(cluster, 'ap-1', 'key', CACHE.in);
      await untilRemoved(cluster, ['ap-1'], 'key');
      for (let deletes = 0; deletes < 2; deletes++) {
        await deleteKey(cluster, 'ap-1', 'key', CACHE.in);
        await cluster.settle();
      }
      await watcher.connect('us-1');
      deepStrictEqual([watcher.has('key'), watcher.resets.length], [false, 1], 'a watcher keeps a deleted key');
    },
    ({ simulated }) => {
      simulated.removeEveryMs = 3_600_000;
    },
  );
}

/** No write can be on its way to a key's only replica, and a delete without a winner hides no sibling. */
export function needlessTombstonesAreNotStored(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createNamespace(cluster, 'local', { conflict: 'lww', placement: { us: 1 } });
    const sequence = () => cluster.member('us-1').process?.store.sequence;
    const before = sequence();
    for (const namespace of ['local', 'default']) await deleteKey(cluster, 'us-1', 'key', namespace);
    strictEqual(sequence(), before, 'a delete that can have no effect writes');
  });
}
