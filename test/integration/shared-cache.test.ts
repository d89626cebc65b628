// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordKey, StoreName } from '@meridian/core/base/ids';
import { CachedStore, COMMIT_LAG_MS_MAX } from '@meridian/server/adapters/cache/cached-store';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { RedisCache } from '@meridian/server/adapters/redis/redis-cache';
import { SharedStore } from '@meridian/server/adapters/shared-store/shared-store';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { parseRedisUrl } from '@meridian/server/config/redis-url';
import { type Cache, CacheFailedError } from '@meridian/server/ports/cache';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { cacheKey } from '../conformance/cache.ts';
import { eventually } from '../support/eventually.ts';
import { PostgresServer } from '../support/postgres/postgres.ts';
import { RedisServerProcess } from '../support/redis/redis.ts';
import { RedisClusterProcesses } from '../support/redis/redis-cluster.ts';
import { systemRandom } from '../support/system-random.ts';

const KEY = cacheKey('k');
const QUIET = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
const system = { clock: systemClock, random: systemRandom, log: QUIET };
const storeName = 'us-1' as StoreName;

let postgres: PostgresServer;
beforeAll(async () => {
  postgres = await PostgresServer.start();
});
afterAll(() => postgres?.remove());

interface Node {
  readonly cached: CachedStore;
  /** True if the node cannot reach Redis. */
  isCut: boolean;
}

/** These nodes do not send each other notices, so each learns of other writes only from the database. */
async function openNode(database: string, redis: string): Promise<Node> {
  const settings = parseRedisUrl(redis);
  const shared = await openPostgresDatabase({ settings: postgres.settings(database), storeName, ...system });
  const store = new SharedStore({ database: shared, storeName, ...system });
  const connected = new RedisCache({ ...settings, ...system });
  await eventually(() => connected.probe().then(() => true), { what: 'a connected cache', everyMs: 10 });
  const cut = () => Promise.reject(new CacheFailedError('cut'));
  const cache: Cache = {
    lookup: (...asked) => (node.isCut ? cut() : connected.lookup(...asked)),
    fill: (...asked) => (node.isCut ? cut() : connected.fill(...asked)),
    write: (...asked) => (node.isCut ? cut() : connected.write(...asked)),
    probe: () => (node.isCut ? cut() : connected.probe()),
    close: () => connected.close(),
  };
  const node: Node = {
    isCut: false,
    cached: new CachedStore({ ...settings, ...system, store, cache, timeoutMs: 1_000 }),
  };
  return node;
}

function put({ cached }: Node, text: string): Promise<void> {
  const record = new TextEncoder().encode(text);
  return cached.update([KEY], () => ({ writes: [{ key: KEY, record }], result: undefined }));
}

async function read({ cached }: Node, key: RecordKey = KEY): Promise<string | undefined> {
  const { record } = await cached.getRecent(key);
  return record && new TextDecoder().decode(record);
}

describe.each([
  ['a Redis', () => RedisServerProcess.start()],
  ['a Redis Cluster', () => RedisClusterProcesses.start()],
])('two nodes on one database and %s', (_, start) => {
  let redis: RedisServerProcess | RedisClusterProcesses;
  beforeAll(async () => {
    redis = await start();
  });
  afterAll(() => redis?.stop());

  it('show an old value at most for the promised time after Redis missed a write', async () => {
    const database = await postgres.newDatabase();
    const [writer, other] = [await openNode(database, redis.url), await openNode(database, redis.url)];
    await put(writer, 'old');
    // Wait until both use the entry in Redis.
    for (const node of [writer, other]) {
      const isHit = async () => {
        const before = node.cached.cacheMetrics.hits;
        return (await read(node)) === 'old' && node.cached.cacheMetrics.hits > before;
      };
      await eventually(isHit, { what: 'a hit', everyMs: 10 });
    }
    writer.isCut = true;
    await put(writer, 'new');
    const writtenAtMs = performance.now();
    writer.isCut = false;
    for (let startedAtMs = writtenAtMs; startedAtMs < writtenAtMs + COMMIT_LAG_MS_MAX + 200;) {
      expect(await read(writer)).toBe('new');
      startedAtMs = performance.now();
      const seen = await read(other);
      if (startedAtMs > writtenAtMs + COMMIT_LAG_MS_MAX) expect(seen).toBe('new');
      await sleep(5);
      // After one read returned the new value, the cache is correct, and no read may return the old one.
      if (seen === 'new') expect(await read(other)).toBe('new');
    }
    await Promise.all([writer.cached.close(), other.cached.close()]);
  });
});
