// @module-tag ci

import { MeridianError } from '@meridian/core/base/errors';
import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../test/simulation/ports/seeded-random.ts';
import { connectToRedis } from '../../../../test/simulation/workloads/mixed/redis-front-end.ts';
import { onCluster, optionsOf, type TestCluster } from '../node/cluster.testing.ts';
import { openResp } from './resp.testing.ts';

const OPTIONS = optionsOf({ timeoutMs: 60_000 });
const keysUpTo = (count: number): string[] => Array.from({ length: count }, (_none, at) => `k${at}`);
const KEYS = keysUpTo(8);
const mset = (keys: readonly string[]): string[] => ['MSET', ...keys.flatMap((key) => [key, 'new'])];
const multi = (...commands: string[][]): string[][] => [['MULTI'], ...commands, ['EXEC']];
const redisAt = (cluster: TestCluster) => connectToRedis(cluster.node('us-1'), new SeededRandom(1), 'shop', OPTIONS);

describe('a command that cannot be atomic', () => {
  it.each([
    ['mset', 'on several stores', '-UNSUPPORTED', [mset(KEYS)]],
    ['del', 'on several stores', '-UNSUPPORTED', [['DEL', ...KEYS]]],
    ['read', 'of strings', '-UNSUPPORTED', [['MGET', ...KEYS]]],
    ['read', 'of sets', '-UNSUPPORTED', [['SUNION', ...KEYS.slice(1)]]],
    ['del', 'of too many keys', '-VALUE_TOO_LARGE', [['DEL', ...keysUpTo(1_001)]]],
    ['multi', 'on several stores', '-UNSUPPORTED', multi(...KEYS.map((key) => ['SET', key, 'new']))],
    ['multi', 'with a listing', '-EXECABORT', multi(['SET', 'k0', 'new'], ['DBSIZE'])],
    ['multi', 'that names no key', '-EXECABORT', multi(['DBSIZE'], ['FLUSHDB'])],
  ])('is rejected or counted: %s %s', (command, _how, rejection, sent) =>
    onCluster({ us: 3, eu: 1 }, async (cluster) => {
      const [here, far] = [cluster.node('us-1').service.namespaces, cluster.node('eu-1').service.namespaces];
      await far.put('shop', { placement: 'all', atomicOnly: true }, OPTIONS);
      const redis = redisAt(cluster);
      expect(await redis(['MSET', 'k0', 'old'], mset(['{a}1', '{a}2']))).toBe('+OK');
      expect(await redis(...sent)).toBe(rejection);
      expect([await redis(['GET', 'k0']), await redis(['DBSIZE']), here.nonAtomic()]).toEqual(['old', 3, []]);

      await far.put('shop', { atomicOnly: false }, OPTIONS);
      expect(String(await redis(...sent))).not.toContain('-');
      expect(here.nonAtomic()).toEqual([{ namespace: 'shop', command, count: 1 }]);
    }),
  );

  it.each([
    ['rename', 5 * 1024 * 1024, ['RENAME', 'k0', 'other']],
    ['eval', 1, ['EVAL', "redis.call('SET', 'other', 1) for n = 0, 120 do redis.call('DEL', 'k' .. n) end", '0']],
  ])('is rejected or counted in a strong namespace: a large %s', async (command, bytes, sent) => {
    const { service, connect } = await openResp();
    await service.namespaces.put('shop', { mode: 'strong', atomicOnly: true }, OPTIONS);
    const client = connect();
    await client.pipeline('AUTH shop any', ['SET', 'k0', 'v'.repeat(bytes)]);
    expect(await client.pipeline(sent, 'KEYS *')).toEqual([
      expect.stringMatching(/^-VALUE_TOO_LARGE.*atomicOnly/),
      ['k0'],
    ]);
    await service.namespaces.put('shop', { atomicOnly: false }, OPTIONS);
    expect((await client.pipeline(sent, 'KEYS *'))[1]).toEqual(['other']);
    expect(service.namespaces.nonAtomic(OPTIONS)).toEqual([{ namespace: 'shop', command, count: 1 }]);
  });

  it.each([
    ['MSET', [mset(keysUpTo(1_001))]],
    ['MULTI', multi(['SET', 'k0', 'new'], ['DBSIZE'])],
  ])('names the setting once in each rejection of %s', async (_command, sent) => {
    const { service, connect } = await openResp();
    await service.namespaces.put('default', { atomicOnly: true }, OPTIONS);
    const replies = await connect().pipeline(...sent, ...sent);
    expect((replies.at(-1) as string).match(/atomicOnly/g)).toEqual(['atomicOnly']);
  });

  it('does not run a part of a transaction whose RENAME must fail between stores', () =>
    onCluster({ us: 3 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('shop', { placement: 'all' }, OPTIONS);
      const redis = redisAt(cluster);
      await redis(mset([...KEYS, '{a}1']));
      const renames = KEYS.slice(1).map((key) => ['RENAME', key, 'k0']);
      expect(await redis(...multi(['DEL', 'k0'], ...renames))).toBe('-UNSUPPORTED');
      expect(await redis(['EXISTS', ...KEYS])).toBe(KEYS.length);
      expect(await redis(...multi(['DEL', ...KEYS], ['RENAME', '{a}1', '{a}2']))).toEqual([KEYS.length, '+OK']);
    }));

  it('can be tried again if it was rejected because the store is failing', async () => {
    const { service, connect } = await openResp();
    await service.namespaces.put('default', { atomicOnly: true }, OPTIONS);
    service.severalKeys.commit = () => Promise.reject(new MeridianError('STORE_UNAVAILABLE', 'Why.'));
    expect([await connect().send('MSET a 1 b 2'), await connect().send('DBSIZE')]).toEqual([
      expect.stringMatching(/^-TRYAGAIN STORE_UNAVAILABLE: Why\./),
      0,
    ]);
  });
});

describe('the setting atomicOnly', () => {
  it('goes to a new database, together with what keeps its keys on one store', async () => {
    const { service, connect } = await openResp();
    const settings = { atomicOnly: true, partitionBy: 'namespace' } as const;
    await service.namespaces.put('shop', settings, OPTIONS);
    await connect().pipeline('AUTH shop any', 'SELECT 1');
    expect(await service.namespaces.find('shop-1', OPTIONS)).toMatchObject(settings);
  });

  it('stays through a restore, another change and a restart', () =>
    onCluster({ us: 1 }, async (cluster) => {
      const { namespaces, backupRestore, drops } = cluster.node('us-1').service;
      const id = await backupRestore.prepare('shop', { atomicOnly: true }, { generation: 1 }, OPTIONS);
      await drops.replace('shop', id, OPTIONS);
      await namespaces.put('shop', { conflict: 'lww' }, OPTIONS);
      cluster.crash('us-1');
      await cluster.startAll();
      expect(await redisAt(cluster)(mset(keysUpTo(1_001)))).toBe('-VALUE_TOO_LARGE');
    }));
});
