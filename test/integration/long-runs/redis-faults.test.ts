// @module-tag release/storage

import { connect as connectTcp, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordKey, Sequence, StoreName } from '@meridian/core/base/ids';
import { CachedStore } from '@meridian/server/adapters/cache/cached-store';
import { RedisCache } from '@meridian/server/adapters/redis/redis-cache';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { parseRedisUrl } from '@meridian/server/config/redis-url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { cacheKey, row, STORE } from '../../conformance/cache.ts';
import { SimulatedDisk, SimulatedStore } from '../../simulation/ports/simulated-store.ts';
import { eventually } from '../../support/eventually.ts';
import { type RedisOptions, RedisServerProcess } from '../../support/redis/redis.ts';
import { RedisClusterProcesses, startReplicaOf } from '../../support/redis/redis-cluster.ts';
import { systemRandom } from '../../support/system-random.ts';

const KEYS = Array.from({ length: 20 }, (_, at) => cacheKey(`key ${at}`));
/** Longer than a working Redis can take, even on a slow machine. */
const LONG_TIMEOUT_MS = 60_000;
/** For tests in which Redis does not reply. */
const SHORT_TIMEOUT_MS = 20;
const decoder = new TextDecoder();

interface BenchOptions {
  readonly timeoutMs?: number;
  /** The error that the cache must report. */
  readonly refusal?: string;
}

interface Bench {
  readonly cached: CachedStore;
  readonly store: SimulatedStore;
  readonly logged: string[];
}

const cleanUps: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

async function startRedis(options: RedisOptions = {}): Promise<RedisServerProcess> {
  const server = await RedisServerProcess.start(options);
  cleanUps.push(() => server.stop());
  return server;
}

function openCache(url: string): RedisCache {
  const cache = new RedisCache({ ...parseRedisUrl(url), clock: systemClock, random: systemRandom });
  cleanUps.push(() => cache.close());
  return cache;
}

/** A simulated store with this Redis as its cache. */
async function openBench(
  url: string,
  { timeoutMs = LONG_TIMEOUT_MS, refusal: rejection }: BenchOptions = {},
): Promise<Bench> {
  const settings = parseRedisUrl(url);
  const logged: string[] = [];
  const note = (fields: object, event: string): void => void logged.push(`${event} ${JSON.stringify(fields)}`);
  const simulated = { disk: new SimulatedDisk(), storeName: 'us-1' as StoreName, clock: systemClock };
  const store = new SimulatedStore({ ...simulated, random: systemRandom });
  const cache = openCache(url);
  const outcome = () =>
    cache.probe().then(
      () => undefined,
      (error: Error) => error.message,
    );
  const isTold = async () =>
    rejection === undefined ? (await outcome()) === undefined : (await outcome())?.includes(rejection);
  await eventually(isTold, { what: rejection ?? 'a connected cache', everyMs: 10 });
  const log = { debug: note, info: note, warn: note, error: note };
  const cached = new CachedStore({ store, cache, clock: systemClock, log, ...settings, timeoutMs });
  cleanUps.push(() => cached.close());
  return { cached, store, logged };
}

function put(cached: CachedStore, key: RecordKey, text: string): Promise<Sequence> {
  return cached.update([key], (view) => ({
    writes: [{ key, record: new TextEncoder().encode(text) }],
    result: view.nextSequence,
  }));
}

async function readText(cached: CachedStore, key: RecordKey): Promise<string | undefined> {
  const { record } = await cached.getRecent(key);
  return record && decoder.decode(record);
}

/** Waits for the cache writes, because reads do not wait until the cache has their value. */
async function hasFilled(cached: CachedStore, fills: number): Promise<void> {
  await eventually(async () => cached.cacheMetrics.fills === fills, { what: `${fills} fills`, everyMs: 5 });
}

/** Reads and writes without a pause, and checks each read. */
class Readers {
  readonly #bench: Bench;
  readonly #newest = new Map<RecordKey, number>();
  readonly problems: string[] = [];
  /** The number of reads of each reader. */
  readonly reads = Array.from({ length: 8 }, () => 0);
  #isOver = false;
  readonly #done: Promise<unknown>;

  constructor(bench: Bench) {
    this.#bench = bench;
    this.#done = Promise.all([...this.reads.map((_, at) => this.#read(at)), this.#write()]);
  }

  /** Waits until each reader has done some more reads. */
  async goOn(): Promise<void> {
    const before = [...this.reads];
    const haveGoneOn = async () => this.reads.every((count, at) => count > (before[at] as number) + 20);
    await eventually(haveGoneOn, { what: 'further reads of every reader', everyMs: 5 });
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#done;
  }

  async #read(from: number): Promise<void> {
    const { cached, store } = this.#bench;
    for (let at = from; !this.#isOver; at += 7) {
      const key = KEYS[at % KEYS.length] as RecordKey;
      const seen = this.#newest.get(key) ?? 0;
      const read = await cached.getRecent(key, (claims) => (claims.get(store.id) ?? 0) >= seen);
      this.reads[from] = (this.reads[from] as number) + 1;
      const sequence = read.record ? Number(decoder.decode(read.record).split('@')[1]) : 0;
      if (sequence < seen) this.problems.push(`read ${sequence} after ${seen} was acknowledged`);
      if (read.record && !decoder.decode(read.record).startsWith(`${key}@`))
        this.problems.push('a record of another key');
      if (at % 50 === from) await sleep(1);
    }
  }

  async #write(): Promise<void> {
    for (let at = 0; !this.#isOver; at++) {
      const key = KEYS[at % KEYS.length] as RecordKey;
      const sequence = await this.#bench.cached.update([key], (view) => ({
        writes: [{ key, record: new TextEncoder().encode(`${key}@${view.nextSequence}`) }],
        result: view.nextSequence,
      }));
      this.#newest.set(key, sequence);
      await sleep(1);
    }
  }
}

describe('a cache whose Redis fails under reads and writes', () => {
  it('never serves stale values to a session, and never blocks, while Redis is killed, restarted, paused and flushed', async () => {
    const server = await startRedis();
    const bench = await openBench(server.url, { timeoutMs: SHORT_TIMEOUT_MS });
    const { cached } = bench;
    const isBack = () =>
      eventually(async () => cached.cacheMetrics.breaker === 'closed', { what: 'a closed breaker', everyMs: 20 });
    const isNotAsked = () =>
      eventually(async () => cached.cacheMetrics.breaker !== 'closed', { what: 'an open breaker', everyMs: 5 });
    const isOfUse = async () => {
      const { hits } = cached.cacheMetrics;
      await eventually(async () => cached.cacheMetrics.hits > hits + 100, { what: 'reads from the cache' });
    };
    const readers = new Readers(bench);
    await isOfUse();
    await server.kill();
    await readers.goOn();
    await isNotAsked();
    await server.start();
    await isBack();
    await isOfUse();
    server.pause();
    await readers.goOn();
    await isNotAsked();
    await readers.goOn();
    server.resume();
    await isBack();
    for (let count = 0; count < 20; count++) {
      await server.command('FLUSHALL');
      await sleep(20);
    }
    await isOfUse();
    await readers.stop();
    expect(readers.problems).toEqual([]);
    console.info(`reads: ${readers.reads.join(', ')}; ${JSON.stringify(cached.cacheMetrics)}`);
    expect(bench.logged.join('\n')).not.toMatch(/key \d|redis:\/\//);
  });

  it('does not delay reads while Redis is known to be down', async () => {
    const server = await startRedis();
    const { cached } = await openBench(server.url, { timeoutMs: SHORT_TIMEOUT_MS });
    await put(cached, KEYS[0] as RecordKey, 'one');
    server.pause();
    await eventually(
      async () => {
        await readText(cached, KEYS[0] as RecordKey);
        return cached.cacheMetrics.breaker === 'open';
      },
      { what: 'an open breaker', everyMs: 1 },
    );
    const { bypasses } = cached.cacheMetrics;
    for (let count = 0; count < 500; count++) expect(await readText(cached, KEYS[0] as RecordKey)).toBe('one');
    expect(cached.cacheMetrics.bypasses).toBe(bypasses + 500);
    server.resume();
  });

  it('starts without Redis, logs the reason, and uses it when it is available', async () => {
    const server = await startRedis({ password: 'right' });
    const { cached, logged } = await openBench(`redis://:wr0ng@127.0.0.1:${server.port}`, { refusal: 'WRONGPASS' });
    await put(cached, KEYS[0] as RecordKey, 'one');
    const isOpen = async () =>
      (await readText(cached, KEYS[0] as RecordKey)) === 'one' && cached.cacheMetrics.breakerOpened > 0;
    await eventually(isOpen, { what: 'an open breaker', everyMs: 5 });
    expect(logged[0]).toMatch(/is not responding.*WRONGPASS/);
    expect(logged.join('\n')).not.toMatch(/wr0ng/);
    await server.command('CONFIG', 'SET', 'requirepass', 'wr0ng');
    await eventually(async () => cached.cacheMetrics.breaker === 'closed', { what: 'a closed breaker' });
  });

  it('works after Redis lost its scripts', async () => {
    const server = await startRedis();
    const { cached } = await openBench(server.url);
    await server.command('SCRIPT', 'FLUSH');
    await put(cached, KEYS[0] as RecordKey, 'one');
    await readText(cached, KEYS[0] as RecordKey);
    await hasFilled(cached, 1);
    await server.command('SCRIPT', 'FLUSH');
    await put(cached, KEYS[0] as RecordKey, 'two');
    expect(await readText(cached, KEYS[0] as RecordKey)).toBe('two');
    expect(cached.cacheMetrics).toMatchObject({ hits: 1, fills: 1, writeThroughs: 1, errors: 0 });
  });

  it('serves no stale value from a full Redis without eviction', async () => {
    const server = await startRedis({ settings: ['--maxmemory-policy', 'noeviction'] });
    const { cached } = await openBench(server.url);
    const [known, fresh] = KEYS as [RecordKey, RecordKey];
    await put(cached, known, 'one');
    await readText(cached, known);
    await hasFilled(cached, 1);
    await server.command('CONFIG', 'SET', 'maxmemory', '1');
    expect(await readText(cached, fresh)).toBeUndefined();
    await put(cached, fresh, 'new');
    await put(cached, known, 'two');
    expect([await readText(cached, known), await readText(cached, fresh)]).toEqual(['two', 'new']);
    expect(cached.cacheMetrics).toMatchObject({ hits: 0, errors: 0, breaker: 'closed' });
    await server.command('CONFIG', 'SET', 'maxmemory', '0');
  });
});

describe('data in Redis', () => {
  it('is ignored if it is corrupt or belongs to another key', async () => {
    const server = await startRedis();
    const cache = openCache(server.url);
    await eventually(() => cache.probe().then(() => true), { what: 'a connected cache', everyMs: 10 });
    const [a, b] = KEYS as [RecordKey, RecordKey];
    const [look] = await cache.lookup(STORE, 0 as Sequence, [a]);
    await cache.fill(STORE, [{ key: a, entry: row(5), lease: look?.lease }]);
    const placeOf = (key: RecordKey) => `meridian:2:${STORE}:${key}`;
    await server.command('COPY', placeOf(a), placeOf(b));
    expect((await cache.lookup(STORE, 0 as Sequence, [b]))[0]).toEqual({});
    const whole = String(await server.command('GET', placeOf(a)));
    const corrupt = [
      '',
      'R',
      'nonsense',
      whole.slice(0, 49),
      whole.slice(0, 60),
      `X${whole.slice(1)}`,
      whole.replace('0005', '00x5'),
    ];
    for (const value of corrupt) {
      await server.command('SET', placeOf(a), value);
      expect((await cache.lookup(STORE, 0 as Sequence, [a]))[0]?.entry).toBeUndefined();
      await cache.write(STORE, [{ key: a, entry: row(6) }]);
      const [again] = await cache.lookup(STORE, 0 as Sequence, [a]);
      expect(again?.entry === undefined || again.entry.sequence === 6).toBe(true);
    }
  });

  it('with another data type affects no other entries', async () => {
    const server = await startRedis();
    const { cached, store } = await openBench(server.url);
    const [foreign, ...others] = KEYS as [RecordKey, ...RecordKey[]];
    const place = `meridian:2:${store.id}:${foreign}`;
    await server.command('RPUSH', place, 'of another program');
    for (const key of KEYS) await put(cached, key, 'one');
    await Promise.all(KEYS.map((key) => readText(cached, key)));
    await hasFilled(cached, others.length);
    await Promise.all(KEYS.map((key) => put(cached, key, 'two')));
    for (let round = 0; round < 10; round++)
      expect(await Promise.all(KEYS.map((key) => readText(cached, key)))).toEqual(KEYS.map(() => 'two'));
    const { hits, errors, breaker } = cached.cacheMetrics;
    expect({ hits, breaker }).toEqual({ hits: 10 * others.length, breaker: 'closed' });
    // Less than one in each round. On a busy machine, a single request can time out.
    expect(errors).toBeLessThan(10);
  });
});

describe('a connection that the network dropped silently', () => {
  let gate: Server;
  let isSilent = false;
  const sockets = new Set<Socket>();

  beforeEach(() => {
    isSilent = false;
  });
  afterEach(() => {
    for (const socket of sockets) socket.destroy();
    gate?.close();
  });

  /** A proxy to Redis. After `isSilent`, existing connections stay open but pass nothing. */
  async function startGate(port: number): Promise<number> {
    gate = createServer((near) => {
      const far = connectTcp(port, '127.0.0.1');
      const isDead = { of: false };
      sockets.add(near).add(far);
      near.on('data', (bytes) => {
        isDead.of ||= isSilent;
        if (!isDead.of) far.write(bytes);
      });
      far.on('data', (bytes) => {
        if (!isDead.of) near.write(bytes);
      });
      for (const socket of [near, far]) socket.on('error', () => undefined);
      near.on('close', () => far.destroy());
    });
    await new Promise<void>((resolve) => gate.listen(0, '127.0.0.1', resolve));
    return (gate.address() as { port: number }).port;
  }

  it('is replaced, although neither end closes it', async () => {
    const server = await startRedis();
    const port = await startGate(server.port);
    const { cached } = await openBench(`redis://127.0.0.1:${port}`, { timeoutMs: SHORT_TIMEOUT_MS });
    await put(cached, KEYS[0] as RecordKey, 'one');
    await readText(cached, KEYS[0] as RecordKey);
    isSilent = true;
    await eventually(
      async () => {
        await readText(cached, KEYS[0] as RecordKey);
        return cached.cacheMetrics.breaker !== 'closed';
      },
      { what: 'an open breaker', everyMs: 1 },
    );
    isSilent = false;
    await eventually(async () => cached.cacheMetrics.breaker === 'closed', { what: 'a new connection', everyMs: 50 });
    expect(await readText(cached, KEYS[0] as RecordKey)).toBe('one');
  });
});

describe('a Redis that is no longer the primary', () => {
  it.each([
    ['READONLY', 'replica-serve-stale-data', 'yes'],
    ['MASTERDOWN', 'replica-serve-stale-data', 'no'],
    ['NOREPLICAS', 'min-replicas-to-write', '1'],
  ])('is bypassed after its first %s, and gets one connection per probe', async (code, setting, value) => {
    const [server, primary] = [await startRedis(), await startRedis({ password: 'prevents replication' })];
    const { cached } = await openBench(server.url);
    await server.command('CONFIG', 'SET', setting, value);
    if (code !== 'NOREPLICAS') await server.command('REPLICAOF', '127.0.0.1', String(primary.port));
    await server.command('CONFIG', 'RESETSTAT');
    await readText(cached, KEYS[0] as RecordKey);
    expect(cached.cacheMetrics.breaker).toBe('open');
    await expect.poll(() => readText(cached, KEYS[0] as RecordKey).then(() => cached.cacheProblem)).toMatch(code);
    const [, connections] = /total_connections_received:(\d+)/.exec(String(await server.command('INFO'))) ?? [];
    expect(Number(connections)).toBeLessThanOrEqual(cached.cacheMetrics.errors + 1);
    expect(cached.cacheMetrics).toMatchObject({ misses: 1, breakerOpened: 1 });
  });
});

describe('a Redis Cluster that loses a server', () => {
  it.each(['demoted', 'killed'])('moves to the replica of a primary that is %s', async (fate) => {
    const cluster = await RedisClusterProcesses.start();
    cleanUps.push(() => cluster.stop());
    const primary = cluster.servers[0] as RedisServerProcess;
    const replica = await startReplicaOf(primary);
    cleanUps.push(() => replica.stop());
    const { cached } = await openBench(cluster.url);
    const cacheAll = async (text: string): Promise<void> => {
      for (const key of KEYS) await put(cached, key, text);
      const seen = new Set<string | undefined>();
      const hits = async () => {
        const before = cached.cacheMetrics.hits;
        for (const key of KEYS) seen.add(await readText(cached, key));
        return cached.cacheMetrics.hits - before;
      };
      await expect.poll(hits).toBe(KEYS.length);
      expect([...seen]).toEqual([text]);
    };
    await cacheAll('old');
    await replica.command('CLUSTER', 'FAILOVER', 'TAKEOVER');
    if (fate === 'killed') await primary.kill();
    else await expect.poll(() => primary.command('INFO', 'replication')).toMatch('role:slave');
    await cacheAll('new');
  });

  it('is probed at all of its servers', async () => {
    const cluster = await RedisClusterProcesses.start();
    cleanUps.push(() => cluster.stop());
    const cache = openCache(cluster.url);
    const haveAllKeys = async () => {
      await cache.probe().catch(() => undefined);
      return (await Promise.all(cluster.servers.map((server) => server.command('DBSIZE')))).every(Number);
    };
    await expect.poll(haveAllKeys).toBe(true);
  });

  it('uses the other servers, and all again when it is back', async () => {
    const cluster = await RedisClusterProcesses.start();
    cleanUps.push(() => cluster.stop());
    const { cached } = await openBench(cluster.url, { timeoutMs: SHORT_TIMEOUT_MS });
    for (const [at, key] of KEYS.entries()) await put(cached, key, `${at}`);
    const entries = [...KEYS.entries()];
    const readAll = async () => {
      // Each round begins elsewhere, because the first few keys may all be on the lost server, and open the breaker.
      entries.push(...entries.splice(0, 1));
      for (const [at, key] of entries) expect(await readText(cached, key)).toBe(`${at}`);
    };
    const hitsOfAll = async () => {
      const before = cached.cacheMetrics.hits;
      await readAll();
      return cached.cacheMetrics.hits - before;
    };
    const hitsAll = async () => (await hitsOfAll()) === KEYS.length;
    await eventually(hitsAll, { what: 'hits for all keys' });
    await cluster.servers[1]?.kill();
    for (let round = 0; round < 5; round++) await readAll();
    await eventually(async () => (await hitsOfAll()) > 0, { what: 'hits at the other servers' });
    await cluster.servers[1]?.start();
    await eventually(hitsAll, { what: 'hits for all keys again' });
  });
});
