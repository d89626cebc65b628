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

const IN_PARTS_BY_DEFAULT: [command: string, how: string, rejection: string, sent: string[][]][] = [
  ['del', 'on several stores', '-UNSUPPORTED', [['DEL', ...KEYS]]],
  ['del', 'of too many keys', '-VALUE_TOO_LARGE', [['DEL', ...keysUpTo(5_001)]]],
  ['read', 'of strings', '-UNSUPPORTED', [['MGET', ...KEYS]]],
  ['read', 'of sets', '-UNSUPPORTED', [['SUNION', ...KEYS.slice(1)]]],
  ['read', 'in a transaction', '-UNSUPPORTED', multi(...KEYS.map((key) => ['GET', key]))],
];

describe('a command that cannot be atomic', () => {
  describe.each([undefined, true])('with atomicOnly %s', (atomicOnly) => {
    it.each([
      ['mset', 'on several stores', '-UNSUPPORTED', [mset(KEYS)]],
      ['multi', 'on several stores', '-UNSUPPORTED', multi(...KEYS.map((key) => ['SET', key, 'new']))],
      ['multi', 'with a listing', '-EXECABORT', multi(['SET', 'k0', 'new'], ['DBSIZE'])],
      ['multi', 'that names no key', '-EXECABORT', multi(['DBSIZE'], ['FLUSHDB'])],
      ...(atomicOnly ? IN_PARTS_BY_DEFAULT : []),
    ])('is rejected, and counted after an opt-out: %s %s', (command, _how, rejection, sent) =>
      onCluster({ us: 3, eu: 1 }, async (cluster) => {
        const [here, far] = [cluster.node('us-1').service.namespaces, cluster.node('eu-1').service.namespaces];
        await far.put('shop', { placement: 'all', atomicOnly }, OPTIONS);
        const redis = redisAt(cluster);
        expect(await redis(['MSET', 'k0', 'old'], mset(['{a}1', '{a}2']))).toBe('+OK');
        expect(await redis(...sent)).toBe(rejection);
        expect([await redis(['GET', 'k0']), await redis(['DBSIZE']), here.nonAtomic()]).toEqual(['old', 3, []]);

        await far.put('shop', { atomicOnly: false }, OPTIONS);
        expect(String(await redis(...sent))).not.toContain('-');
        expect(here.nonAtomic()).toEqual([{ namespace: 'shop', command, count: 1 }]);
      }),
    );
  });

  it.each(IN_PARTS_BY_DEFAULT)('runs in parts by default: %s %s', (command, _how, _rejection, sent) =>
    onCluster({ us: 3 }, async (cluster) => {
      const { namespaces } = cluster.node('us-1').service;
      await namespaces.put('shop', { placement: 'all' }, OPTIONS);
      expect(String(await redisAt(cluster)(...sent))).not.toContain('-');
      expect(namespaces.nonAtomic()).toEqual([{ namespace: 'shop', command, count: 1 }]);
    }),
  );

  it.each([
    ['DEL', ['DEL', ...keysUpTo(101)]],
    ['script', ['EVAL', "for n = 0, 5000 do redis.call('DEL', 'k' .. n) end", '0']],
  ])('is rejected as the only command of a transaction: %s', (_what, command) =>
    onCluster({ us: 2 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('shop', { placement: 'all' }, OPTIONS);
      const redis = redisAt(cluster);
      await redis(['SET', 'k0', 'old']);
      expect(await redis(...multi(command))).toMatch(/^-(?:UNSUPPORTED|VALUE_TOO_LARGE)$/);
      expect(await redis(['GET', 'k0'])).toBe('old');
    }),
  );

  it('deletes the undeclared keys of a script on several stores, but writes none', () =>
    onCluster({ us: 2 }, async (cluster) => {
      const { namespaces } = cluster.node('us-1').service;
      await namespaces.put('shop', { placement: 'all' }, OPTIONS);
      const redis = redisAt(cluster);
      await redis(...KEYS.map((key) => ['SET', key, 'old']), ['SADD', 'tag', 'none', ...KEYS]);
      const forEachMember = (call: string) => [
        'EVAL',
        `local n = 0 for _, key in ipairs(redis.call('SMEMBERS', KEYS[1])) do n = n + ${call} end
         redis.call('DEL', KEYS[1]) return n`,
        '1',
        'tag',
      ];
      for (const call of ["redis.call('APPEND', key, '!')", "redis.call('DEL', key) + redis.call('INCR', key .. '!')"])
        expect(await redis(forEachMember(call))).toBe('-UNSUPPORTED');
      expect([await redis(['MGET', ...KEYS]), await redis(['DBSIZE'])]).toEqual([KEYS.map(() => 'old'), 9]);
      expect([await redis(forEachMember("redis.call('DEL', key)")), await redis(['DBSIZE'])]).toEqual([8, 0]);
      expect(namespaces.nonAtomic()).toContainEqual({ namespace: 'shop', command: 'eval', count: 1 });
    }));

  it('is rejected as a whole in a pipeline, whose other commands run', () =>
    onCluster({ us: 2 }, async (cluster) => {
      const { namespaces } = cluster.node('us-1').service;
      await namespaces.put('shop', { placement: 'all' }, OPTIONS);
      const pipeline = connectToRedis(cluster.node('us-1'), new SeededRandom(1), 'shop', OPTIONS, true);
      const replies = await pipeline(
        ['INCR', 'n'],
        mset(KEYS),
        ...multi(...KEYS.map((key) => ['SET', key, 'new'])),
        ...multi(['INCR', '{a}1'], ['INCR', '{a}2']),
        ['INCR', 'n'],
      );
      expect((replies as unknown[]).filter((reply) => reply !== '+OK' && reply !== '+QUEUED')).toEqual([
        1,
        '-UNSUPPORTED',
        '-UNSUPPORTED',
        [1, 1],
        2,
      ]);
      expect([await redisAt(cluster)(['DBSIZE']), namespaces.nonAtomic()]).toEqual([3, []]);
    }));

  it('never applies half of a transfer, also while a store is down', () =>
    onCluster({ us: 2 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('shop', { placement: 'all' }, OPTIONS);
      const redis = redisAt(cluster);
      const pairs = KEYS.flatMap((key) => [key, `{${key}}`]).map((key) => [`${key}.from`, `${key}.to`] as const);
      const transferAll = () =>
        Promise.all(pairs.map(([from, to]) => redisAt(cluster)(...multi(['DECR', from], ['INCR', to]))));
      const first = await transferAll();
      expect(new Set(first.map(String))).toEqual(new Set(['-1,1', '-UNSUPPORTED']));
      expect(pairs.filter(([from], at) => from.startsWith('{') && first[at] === '-UNSUPPORTED')).toEqual([]);
      cluster.crash('us-2');
      await cluster.time.sleep(10_000);
      const second = await transferAll();
      await cluster.start('us-2');
      await cluster.time.sleep(10_000);
      for (const [at, pair] of pairs.entries()) {
        const count = [first[at], second[at]].filter(Array.isArray).length;
        expect(await redis(['MGET', ...pair])).toEqual(count === 0 ? [null, null] : [`${-count}`, `${count}`]);
      }
    }));

  it.each([
    ['rename', undefined, 5 * 1024 * 1024, ['RENAME', 'k0', 'other']],
    ['eval', true, 1, ['EVAL', "redis.call('SET', 'other', 1) for n = 0, 120 do redis.call('DEL', 'k' .. n) end", '0']],
  ])('is rejected or counted in a strong namespace: a large %s', async (command, atomicOnly, bytes, sent) => {
    const { service, connect } = await openResp();
    await service.namespaces.put('shop', { mode: 'strong', atomicOnly }, OPTIONS);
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
    ['MSET', [mset(keysUpTo(5_001))]],
    ['MULTI', multi(['SET', 'k0', 'new'], ['DBSIZE'])],
  ])('names the setting once in each rejection of %s', async (_command, sent) => {
    const { connect } = await openResp();
    const replies = await connect().pipeline(...sent, ...sent);
    expect((replies.at(-1) as string).match(/atomicOnly/g)).toEqual(['atomicOnly']);
  });

  it('does not run a part of a transaction whose RENAME must fail between stores', () =>
    onCluster({ us: 3 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('shop', { placement: 'all', atomicOnly: false }, OPTIONS);
      const redis = redisAt(cluster);
      await redis(mset([...KEYS, '{a}1']));
      const renames = KEYS.slice(1).map((key) => ['RENAME', key, 'k0']);
      expect(await redis(...multi(['DEL', 'k0'], ...renames))).toBe('-UNSUPPORTED');
      expect(await redis(['EXISTS', ...KEYS])).toBe(KEYS.length);
      expect(await redis(...multi(['DEL', ...KEYS], ['RENAME', '{a}1', '{a}2']))).toEqual([KEYS.length, '+OK']);
    }));

  it.each([
    ['STORE_UNAVAILABLE', '-TRYAGAIN STORE_UNAVAILABLE: Why.'],
    ['STORE_FULL', '-OOM STORE_FULL: Why.'],
  ] as const)('does not advise the opt-out if the cause is %s', async (code, reply) => {
    const { service, connect } = await openResp();
    service.severalKeys.commit = () => Promise.reject(new MeridianError(code, 'Why.'));
    expect([await connect().send('MSET a 1 b 2'), await connect().send('DBSIZE')]).toEqual([reply, 0]);
    await service.namespaces.put('default', { atomicOnly: false }, OPTIONS);
    expect([await connect().send('MSET a 1 b 2'), await connect().send('DBSIZE')]).toEqual(['+OK', 2]);
  });
});

describe('an atomic write', () => {
  it.each([
    ['MSET', 'us-1', (keys: string[]) => [mset(keys)]],
    ['MSET', 'eu-1', (keys: string[]) => [mset(keys)]],
    ['MULTI', 'us-1', (keys: string[]) => multi(...keys.map((key) => ['SET', key, 'new']))],
    ['MULTI', 'eu-1', (keys: string[]) => multi(...keys.map((key) => ['SET', key, 'new']))],
  ])('takes 5,000 keys and no more: %s at %s', (_command, node, commandsFor) =>
    onCluster({ us: 1, eu: 1 }, async (cluster) => {
      const { namespaces } = cluster.node(node).service;
      await namespaces.put('shop', { placement: { us: 1 } }, OPTIONS);
      const redis = connectToRedis(cluster.node(node), new SeededRandom(1), 'shop', OPTIONS);
      expect([await redis(...commandsFor(keysUpTo(5_001))), await redis(['DBSIZE'])]).toEqual(['-VALUE_TOO_LARGE', 0]);
      await redis(...commandsFor(keysUpTo(5_000)));
      expect([await redis(['DBSIZE']), namespaces.nonAtomic()]).toEqual([5_000, []]);
    }),
  );

  it('replaces and deletes values that are too large to read together', async () => {
    const { service, connect } = await openResp();
    const client = connect();
    for (const key of ['a', 'b', 'c']) await client.send(['SET', key, 'v'.repeat(6 * 1024 * 1024)]);
    expect((await client.pipeline('MULTI', 'SET a 1', 'DEL b c', 'EXEC', 'MGET a b c')).slice(-2)).toEqual([
      ['+OK', 2],
      ['1', null, null],
    ]);
    expect(service.namespaces.nonAtomic(OPTIONS)).toEqual([]);
  });
});

describe('the setting atomicOnly', () => {
  it('covers the numbered databases that lack it, and the error names the namespace to change', async () => {
    const { service, connect } = await openResp();
    await service.namespaces.put('shop', {}, OPTIONS);
    await service.namespaces.put('shop-2', { atomicOnly: true, databaseOf: 'shop' }, OPTIONS);
    const replyIn = async (database: number) =>
      (await connect().pipeline('AUTH shop any', `SELECT ${database}`, ...multi(['SET', 'a', '1'], ['DBSIZE']))).at(-1);
    expect(await replyIn(1)).toMatch(/^-EXECABORT.* create shop --update --no-atomic-only$/);
    await service.namespaces.put('shop', { atomicOnly: false }, OPTIONS);
    expect([await replyIn(1), await replyIn(2), await replyIn(3)]).toEqual([
      ['+OK', 1],
      expect.stringMatching(/^-EXECABORT.* create shop-2 --update --no-atomic-only$/),
      ['+OK', 1],
    ]);
  });

  it('goes to a new database, together with what keeps its keys on one store', async () => {
    const { service, connect } = await openResp();
    const settings = { atomicOnly: true, partitionBy: 'namespace' } as const;
    await service.namespaces.put('shop', settings, OPTIONS);
    await connect().pipeline('AUTH shop any', 'SELECT 1');
    expect(await service.namespaces.find('shop-1', OPTIONS)).toMatchObject(settings);
  });

  it.each([
    [true, ['MGET', ...keysUpTo(5_001)], '-VALUE_TOO_LARGE'],
    [false, mset(keysUpTo(5_001)), '+OK'],
  ])('stays %s through a restore, another change and a restart', (atomicOnly, command, reply) =>
    onCluster({ us: 1 }, async (cluster) => {
      const { namespaces, backupRestore, drops } = cluster.node('us-1').service;
      const id = await backupRestore.prepare('shop', { atomicOnly }, { generation: 1 }, OPTIONS);
      await drops.replace('shop', id, OPTIONS);
      await namespaces.put('shop', { conflict: 'lww' }, OPTIONS);
      cluster.crash('us-1');
      await cluster.startAll();
      expect(await redisAt(cluster)(command)).toBe(reply);
    }),
  );
});
