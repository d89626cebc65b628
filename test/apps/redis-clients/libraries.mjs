import { deepStrictEqual, equal, ok, rejects } from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import KeyvRedis from '@keyv/redis';
import { createCache } from 'cache-manager';
import { RedisStore } from 'connect-redis';
import { Redis } from 'ioredis';
import { Keyv } from 'keyv';
import { RedisStore as LimitStore } from 'rate-limit-redis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import { createClient } from 'redis';
import Redlock from 'redlock';
import { createStorage } from 'unstorage';
import redisDriver from 'unstorage/drivers/redis';

/** The URLs of an eventual and of a strong namespace. */
const [EVENTUAL, STRONG] = process.argv.slice(2);
const HOUR_MS = 3_600_000;

function ioredis(t, url = EVENTUAL) {
  const client = new Redis(url);
  t.after(() => client.disconnect());
  return client;
}

async function nodeRedis(t) {
  const client = await createClient({ url: EVENTUAL }).connect();
  t.after(() => client.close());
  return client;
}

beforeEach((t) => ioredis(t).flushall());

await test('ioredis', async () => {
  const client = new Redis(`${EVENTUAL}/2`, { connectionName: 'test' });
  await client.set('bytes', Buffer.of(0, 255));
  deepStrictEqual(await client.getBuffer('bytes'), Buffer.of(0, 255));
  deepStrictEqual(await client.multi().hset('user', { name: 'Ada' }).hgetall('user').exec(), [
    [null, 1],
    [null, { name: 'Ada' }],
  ]);
  deepStrictEqual((await client.scanStream({ count: 1 }).toArray()).flat(), ['bytes', 'user']);
  equal(await client.quit(), 'OK');
});

await test('node-redis', async (t) => {
  const client = await nodeRedis(t);
  const replies = [
    client.incrBy('n', 2),
    client.sAdd('tags', ['a']),
    client.sMembers('tags'),
    client.mGet(['n', 'none']),
  ];
  deepStrictEqual(await Promise.all(replies), [2, 1, ['a'], ['2', null]]);
  await rejects(client.lPush('list', 'a'), /Meridian has no lists/);
});

await test('connect-redis', async (t) => {
  const client = await nodeRedis(t);
  const store = new RedisStore({ client });
  await store.set('one', { cookie: { expires: new Date(Date.now() + HOUR_MS) }, user: 'ada' });
  await store.touch('one', { cookie: { expires: new Date(Date.now() + 2 * HOUR_MS) } });
  deepStrictEqual([(await store.get('one')).user, await store.ids()], ['ada', ['one']]);
  ok((await client.pTTL('sess:one')) > HOUR_MS);
  await store.clear();
  equal(await store.length(), 0);
});

await test('Keyv and cache-manager', async (t) => {
  const keyv = new Keyv({ store: new KeyvRedis(EVENTUAL), namespace: 'cache', throwOnErrors: true });
  t.after(() => keyv.disconnect());
  await keyv.setMany([
    { key: 'a', value: 1 },
    { key: 'b', value: [2], ttl: HOUR_MS },
  ]);
  deepStrictEqual(await keyv.getMany(['a', 'b', 'c']), [1, [2], undefined]);
  const cache = createCache({ stores: [keyv] });
  deepStrictEqual(
    [await cache.wrap('c', () => 'made', HOUR_MS), await cache.wrap('c', () => 'again')],
    ['made', 'made'],
  );
  await cache.clear();
  equal(await ioredis(t).dbsize(), 0);
});

await test('unstorage', async (t) => {
  const storage = createStorage({ driver: redisDriver({ url: EVENTUAL, base: 'app', ttl: 3_600 }) });
  t.after(() => storage.dispose());
  await storage.setItems([
    { key: 'a:1', value: { n: 1 } },
    { key: 'b:1', value: 'two' },
  ]);
  deepStrictEqual([await storage.getKeys('a'), await storage.getItem('a:1')], [['a:1'], { n: 1 }]);
  await storage.clear();
  equal(await storage.hasItem('b:1'), false);
});

await test('rate-limiter-flexible', async (t) => {
  for (const url of [EVENTUAL, STRONG]) {
    const limiter = new RateLimiterRedis({ storeClient: ioredis(t, url), points: 5, duration: 3_600 });
    const tries = await Promise.allSettled(Array.from({ length: 8 }, () => limiter.consume('ada')));
    equal(tries.filter(({ status }) => status === 'fulfilled').length, 5);
    const { consumedPoints, msBeforeNext } = await limiter.get('ada');
    deepStrictEqual([consumedPoints, Math.round(msBeforeNext / HOUR_MS)], [8, 1]);
    equal((await limiter.block('bob', 900)).consumedPoints, 6);
    equal(await limiter.delete('ada'), true);
  }
});

await test('rate-limit-redis', async (t) => {
  const client = await nodeRedis(t);
  const store = new LimitStore({ sendCommand: (...args) => client.sendCommand(args) });
  await store.init({ windowMs: HOUR_MS });
  await store.increment('ada');
  await client.scriptFlush();
  deepStrictEqual([(await store.increment('ada')).totalHits, (await store.get('ada')).totalHits], [2, 2]);
});

await test('redlock', async (t) => {
  const client = ioredis(t, STRONG);
  const redlock = new Redlock([client], { retryCount: 0 });
  const first = await redlock.lock('door', HOUR_MS);
  await rejects(async () => redlock.lock('door', HOUR_MS), /attempts/);
  await first.extend(2 * HOUR_MS);
  ok((await client.pttl('door')) > HOUR_MS);
  await first.unlock();
  await redlock.lock('door', HOUR_MS);
  await rejects(async () => first.unlock(), /Unable to fully release/);
  const eventual = await new Redlock([ioredis(t)], { retryCount: 0 }).lock(['{door}front', '{door}back'], HOUR_MS);
  await eventual.unlock();
});
