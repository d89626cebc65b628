// @module-tag release/storage

import { readFileSync } from 'node:fs';
import type { Sequence } from '@meridian/core/base/ids';
import { RedisCache, type RedisCacheOptions } from '@meridian/server/adapters/redis/redis-cache';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { parseRedisUrl } from '@meridian/server/config/redis-url';
import type { Cache, CacheLookup } from '@meridian/server/ports/cache';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CACHE_TTL_MS, cacheKey, describeCache, none, row, type SharedCache, STORE } from '../../conformance/cache.ts';
import { SeededRandom } from '../../simulation/ports/seeded-random.ts';
import { SimulatedCache, SimulatedCacheServer } from '../../simulation/ports/simulated-cache.ts';
import { ProcessClock, VirtualTime } from '../../simulation/ports/virtual-time.ts';
import { eventually } from '../../support/eventually.ts';
import { RedisServerProcess } from '../../support/redis/redis.ts';
import { RedisClusterProcesses } from '../../support/redis/redis-cluster.ts';
import { systemRandom } from '../../support/system-random.ts';

/** The user and the permissions from the manual. */
const [, LOGIN = '', RIGHTS = ''] =
  /^ACL SETUSER (\S+) on >password (.*)$/m.exec(
    readFileSync(new URL('../../../docs/operations/postgres.md', import.meta.url), 'utf8'),
  ) ?? [];

/** Runs all operations of a node with these permissions. Returns what the servers rejected. */
async function rejections(url: (login: string) => string, servers: readonly RedisServerProcess[]): Promise<unknown[]> {
  for (const server of servers)
    await server.command('ACL', 'SETUSER', LOGIN, 'reset', 'on', '>password', ...RIGHTS.split(' '));
  const cache = await connect(url(`${LOGIN}:password@`));
  const keys = ['a', 'b', 'c'].map(cacheKey);
  const looks = await cache.lookup(STORE, 0 as Sequence, keys);
  const fills = keys.map((key, at) => ({ key, entry: row(1), lease: looks[at]?.lease }));
  expect(await cache.fill(STORE, fills)).toEqual(['kept', 'kept', 'kept']);
  const writes = keys.map((key, at) => ({ key, entry: at === 0 ? undefined : row(2) }));
  expect(await cache.write(STORE, writes)).toEqual(['dropped', 'kept', 'kept']);
  await cache.close();
  const logs = await Promise.all(servers.map((server) => server.command('ACL', 'LOG')));
  return logs.flat().map((entry) => String(entry));
}

async function connect(url: string, options: Partial<RedisCacheOptions> = {}): Promise<RedisCache> {
  const settings = parseRedisUrl(url);
  const cache = new RedisCache({
    ...settings,
    ttlMs: CACHE_TTL_MS,
    clock: systemClock,
    random: systemRandom,
    ...options,
  });
  await eventually(() => cache.probe().then(() => true), { what: 'a connected cache', everyMs: 10 });
  return cache;
}

/** Deletes the entries that would expire within their TTL. Really waiting could expire other entries, too. */
async function expireAll(server: RedisServerProcess): Promise<void> {
  const script = `for _, name in ipairs(redis.call('KEYS', '*')) do
    local leftMs = redis.call('PTTL', name)
    if leftMs >= 0 and leftMs <= tonumber(ARGV[1]) then redis.call('DEL', name) end
  end`;
  await server.command('EVAL', script, '0', String(CACHE_TTL_MS));
}

function sharedCacheOn(url: () => string, servers: () => readonly RedisServerProcess[]): () => Promise<SharedCache> {
  return async () => {
    const prefix = `${systemRandom.id(8)}:`;
    return {
      connect: () => connect(url(), { prefix }),
      flushAll: async () => void (await Promise.all(servers().map((server) => server.command('FLUSHALL')))),
      passTtl: async () => void (await Promise.all(servers().map(expireAll))),
      dispose: async () => undefined,
    };
  };
}

describe('one Redis', () => {
  let server: RedisServerProcess;
  beforeAll(async () => {
    server = await RedisServerProcess.start({ password: 'kept secret' });
  });
  afterAll(() => server?.stop());
  const url = () => server.url.replace('kept secret', 'kept%20secret');
  describeCache(
    'Redis',
    sharedCacheOn(url, () => [server]),
  );

  it('needs only the permissions of the manual, also in another database', async () => {
    expect(await rejections((login) => `redis://${login}127.0.0.1:${server.port}/3`, [server])).toEqual([]);
  });

  /** Compares the Lua scripts with the simulated cache in TypeScript, which all simulations use. */
  it('behaves like the simulated cache for random operations', async () => {
    const clock = new ProcessClock(new VirtualTime(), 0);
    const model = new SimulatedCache(new SimulatedCacheServer(clock, CACHE_TTL_MS), clock);
    const cache = await connect(url(), { ttlMs: 600_000 });
    const random = new SeededRandom(7);
    const outcomes = new Map<string, number>();
    for (let round = 0; round < 4_000; round++) {
      const key = cacheKey(`${round >> 5}`);
      const reached = random.below(8) as Sequence;
      const [ofModel] = await model.lookup(STORE, reached, [key]);
      const [ofCache] = await cache.lookup(STORE, reached, [key]);
      expect([ofCache?.entry?.sequence, ofCache?.lease === undefined]).toEqual([
        ofModel?.entry?.sequence,
        ofModel?.lease === undefined,
      ]);
      if (random.chance(0.5)) continue;
      const entry = random.chance(0.4)
        ? none(random.below(9), random.below(3))
        : row(random.below(9), random.below(9), random.below(3));
      const isBootstrap = random.chance(0.5);
      const tell = async (one: Cache, look: CacheLookup | undefined) =>
        isBootstrap
          ? (await one.fill(STORE, [{ key, entry, lease: look?.lease }]))[0]
          : (await one.write(STORE, [{ key, entry }]))[0];
      const expected = await tell(model, ofModel);
      expect(await tell(cache, ofCache), `round ${round}`).toBe(expected);
      outcomes.set(String(expected), (outcomes.get(String(expected)) ?? 0) + 1);
    }
    await cache.close();
    expect([...outcomes.keys()].toSorted()).toEqual(['dropped', 'kept', 'younger']);
    expect(Math.min(...outcomes.values())).toBeGreaterThan(20);
  });
});

describe('a Redis Cluster', () => {
  let cluster: RedisClusterProcesses;
  beforeAll(async () => {
    cluster = await RedisClusterProcesses.start();
  });
  afterAll(() => cluster?.stop());
  describeCache(
    'Redis Cluster',
    sharedCacheOn(
      () => cluster.url,
      () => cluster.servers,
    ),
  );

  it('needs only the permissions of the manual', async () => {
    const url = (login: string) => cluster.url.replace('://', `://${login}`);
    expect(await rejections(url, cluster.servers)).toEqual([]);
  });
});
