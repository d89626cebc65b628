import { deepStrictEqual, equal, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import rateLimit from '@fastify/rate-limit';
import KeyvRedis from '@keyv/redis';
import fastify from 'fastify';
import { Redis } from 'ioredis';
import { Keyv } from 'keyv';
import { RedisStore } from 'rate-limit-redis-4';
import Redlock from 'redlock';

/** The URLs of an eventual and of a strong namespace. */
const [eventual, strong] = process.argv.slice(2);
const HOUR_MS = 3_600_000;

/** Makes 50 attempts at the same time, half of them with each of two clients. */
function fiftyAttempts(clients, attempt) {
  return Promise.all(Array.from({ length: 50 }, (_, at) => attempt(clients[at % 2])));
}

for (const [mode, url] of Object.entries({ eventual, strong })) {
  const ioredis = (t) => {
    const client = new Redis(url);
    t.after(() => client.disconnect());
    return client;
  };

  await test(`rate-limit-redis 4, ${mode}`, async (t) => {
    const stores = [ioredis(t), ioredis(t)].map(
      (client) => new RedisStore({ prefix: 'four:', sendCommand: (...args) => client.call(...args) }),
    );
    for (const store of stores) store.init({ windowMs: HOUR_MS });
    const hits = await fiftyAttempts(stores, (store) => store.increment('ada'));
    equal(hits.filter(({ totalHits }) => totalHits <= 5).length, 5);
    const { totalHits, resetTime } = await stores[0].get('ada');
    deepStrictEqual([totalHits, Math.round((resetTime - Date.now()) / HOUR_MS)], [50, 1]);
    await stores[0].resetKey('ada');
    equal((await stores[1].increment('ada')).totalHits, 1);
  });

  await test(`@fastify/rate-limit, ${mode}`, async (t) => {
    const apps = [fastify(), fastify()];
    for (const app of apps) {
      await app.register(rateLimit, { redis: ioredis(t), max: 5, timeWindow: HOUR_MS });
      app.get('/', () => 'passed');
    }
    const statuses = await fiftyAttempts(apps, async (app) => (await app.inject('/')).statusCode);
    deepStrictEqual(
      statuses.sort((one, other) => one - other),
      [...Array(5).fill(200), ...Array(45).fill(429)],
    );
  });

  await test(`batches of Keyv, ${mode}`, async (t) => {
    const keyv = new Keyv({ store: new KeyvRedis(url), namespace: 'batches', throwOnErrors: true });
    t.after(() => keyv.disconnect());
    await keyv.setMany([
      { key: 'a', value: 1 },
      { key: 'b', value: [2], ttl: HOUR_MS },
      { key: 'c', value: 3 },
    ]);
    deepStrictEqual(await keyv.hasMany(['a', 'b', 'none']), [true, true, false]);
    deepStrictEqual(await keyv.getMany(['a', 'b', 'none']), [1, [2], undefined]);
    deepStrictEqual(await keyv.deleteMany(['a', 'b']), [true, true]);
    deepStrictEqual(await keyv.getMany(['a', 'b', 'c']), [undefined, undefined, 3]);
  });

  await test(`redlock on several keys, ${mode}`, async (t) => {
    const client = ioredis(t);
    const errors = [];
    // As in Redis Cluster, the keys of one lock need one hash tag, unless the namespace is strong or on one store.
    const [left, middle, right] = ['left', 'middle', 'right'].map((key) =>
      url.includes('//two-stores:') ? `{door}${key}` : key,
    );
    const redlock = new Redlock([client], { retryCount: 0 }).on('clientError', (error) => errors.push(error));
    const first = await redlock.lock([left, middle], HOUR_MS);
    await rejects(async () => redlock.lock([right, middle], HOUR_MS), /attempts/);
    await first.extend(2 * HOUR_MS);
    ok((await client.pttl(left)) > HOUR_MS && (await client.pttl(middle)) > HOUR_MS);
    await first.unlock();
    await (await redlock.lock([middle, left], HOUR_MS)).unlock();
    deepStrictEqual([await client.exists(left, middle), errors], [0, []]);
  });
}
