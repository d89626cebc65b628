// @module-tag ci

import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Demo, REGIONS, startDemo } from '../support/demo.ts';

let demo: Demo;
beforeAll(async () => {
  demo = await startDemo({ wan: { rttMs: 4 } });
  await demo.waitUntilConnected();
  await demo.client('us-east').putNamespace('last', { conflict: 'lww' });
  await demo.client('us-east').putNamespace('exact', { mode: 'strong' });
});
afterAll(() => demo?.remove());

async function clientsOf(namespace: string) {
  const clients = REGIONS.map((region) => demo.redis(region));
  for (const client of clients) await client.pipeline(`HELLO 3 AUTH ${namespace} any`, 'GET a');
  return clients;
}

it.each(['default', 'last'])(
  'adds up counters, and merges hashes and sets by field, after a partition of %s',
  async (namespace) => {
    const [us, , ap] = await clientsOf(namespace);
    if (!us || !ap) throw new Error('a region is missing');
    await us.pipeline('SET cart old', 'INCRBY visits 10', 'HSET user name Ada city Paris likes 1', 'SADD tags a b');
    await expect.poll(() => ap.send('EXISTS cart visits user tags')).toBe(4);
    await demo.isolate('ap-northeast');
    await us.pipeline(
      'SET cart new',
      'INCR visits',
      'HDEL user city',
      'HINCRBY user likes 2',
      'HINCRBY user likes 2',
      'SREM tags a',
    );
    await ap.pipeline(
      'EXPIRE cart 100000',
      'INCRBY visits 5',
      'HSET user name Grace lang ja',
      'HINCRBY user likes 10',
      'SADD tags c',
    );
    await demo.heal();
    const user = new Map([
      ['name', 'Grace'],
      ['lang', 'ja'],
      ['likes', '15'],
    ]);
    const read = ['GET cart', 'GET visits', 'HGETALL user', 'SMEMBERS tags'];
    for (const client of [us, ap])
      await expect.poll(() => client.pipeline(...read)).toEqual(['new', '16', user, new Set(['b', 'c'])]);
    await us.send('HSET user age 36');
    await expect.poll(() => ap.send('HGETALL user')).toEqual(user.set('age', '36'));
  },
);

it('gives a lock to one region, and loses no change of a strong key', async () => {
  await demo.waitUntilConnected();
  const clients = await clientsOf('exact');
  const replies = await Promise.all(
    clients.map((client, at) => client.pipeline(`SET lock ${at} NX`, `SADD names ${at}`, 'APPEND log x')),
  );
  expect(replies.map(([locked]) => locked).filter((reply) => reply !== null)).toEqual(['+OK']);
  expect(await clients[0]?.pipeline('SCARD names', 'GET log')).toEqual([3, 'xxx']);
});

it('has what it has acknowledged after all regions were killed', async () => {
  const keys = Array.from({ length: 500 }, (_none, at) => `kept:${at}`);
  await demo.redis('us-east').pipeline(...keys.map((key) => `SET ${key} 1`));
  await Promise.all(REGIONS.map((region) => demo.kill(region)));
  await demo.waitUntilReady('us-east');
  expect(await demo.redis('us-east').send(['EXISTS', ...keys])).toBe(keys.length);
});
