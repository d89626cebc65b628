// A cache in front of a shared store.

import { deepStrictEqual } from 'node:assert';
import { CachedStore, COMMIT_LAG_MS_MAX } from '@meridian/server/adapters/cache/cached-store';
import type { Clock } from '@meridian/server/ports/clock';
import type { Log } from '@meridian/server/ports/log';
import type { Store } from '@meridian/server/ports/store';
import { onCluster, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { Caches } from '../faults/caches.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { SimulatedCache, SimulatedCacheServer } from '../ports/simulated-cache.ts';

const OPTIONS = { ttlMs: 60_000, valueBytesMax: 1_024, timeoutMs: 20 };
const QUIET: Log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

/** One cache server for all nodes, whose faults are up to the scenario. */
class ScriptedCaches extends Caches {
  readonly server: SimulatedCacheServer;

  constructor({ time }: TestCluster) {
    super(time, new SeededRandom(1), () => undefined);
    this.server = new SimulatedCacheServer({ monotonicMs: () => time.nowMs }, OPTIONS.ttlMs);
  }

  override putInFront(store: Store, _member: unknown, _database: unknown, clock: Clock): Store {
    return new CachedStore({ store, cache: new SimulatedCache(this.server, clock), clock, log: QUIET, ...OPTIONS });
  }
}

/** The cache fails over to a replica that still has a replaced value. No node may show that value for longer than is promised. */
export function cacheFailsOverToReplacedValue(): Promise<void> {
  return onCluster(
    { us: { sharing: 2 } },
    async (cluster) => {
      const { server } = cluster.simulated.caches as ScriptedCaches;
      await cluster.put('us-1', 'key', 'old');
      await cluster.get('us-2', 'key');
      await cluster.settle();
      server.stopReplica();
      await cluster.put('us-1', 'key', 'new');
      server.failOver();
      await cluster.time.sleep(COMMIT_LAG_MS_MAX + 1);
      for (const node of ['us-2', 'us-1'])
        deepStrictEqual(await cluster.get(node, 'key'), ['new'], `${node} shows a replaced value`);
    },
    (cluster) => {
      cluster.simulated.caches = new ScriptedCaches(cluster);
    },
  );
}

/** The cache has a replaced value, and the node that reads it has slept through the write. */
export function cacheIsReadAfterSleep(): Promise<void> {
  return onCluster(
    { us: { sharing: 2 } },
    async (cluster) => {
      const { simulated, time } = cluster;
      const { server } = simulated.caches as ScriptedCaches;
      await cluster.put('us-1', 'key', 'old');
      await cluster.get('us-2', 'key');
      await cluster.settle();
      server.stopReplica();
      const replaced = Promise.withResolvers<void>();
      void simulated.suspendDuring(cluster.member('us-2'), () => replaced.promise, 1_000);
      await cluster.put('us-1', 'key', 'new');
      server.failOver();
      await time.sleep(COMMIT_LAG_MS_MAX + 1);
      replaced.resolve();
      await time.sleep(0);
      deepStrictEqual(await cluster.get('us-2', 'key'), ['new'], 'us-2 shows a replaced value');
    },
    (cluster) => {
      cluster.simulated.caches = new ScriptedCaches(cluster);
    },
  );
}
