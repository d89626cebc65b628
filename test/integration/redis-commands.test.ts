// @module-tag ci

// Sends the same seeded random pipelines, transactions and scripts to Meridian and to a real Redis, in eventual and strong namespaces.
// Compares the replies and the keys that are left, except for the differences that docs/guide/redis.md lists.

import { runCommand } from '@meridian/server/cli/command-line.testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { newClusterInShape, startInShape } from '../shapes/process-shape.ts';
import { SHAPE } from '../shapes/shapes.ts';
import type { Cluster } from '../support/cluster.ts';
import { freeBasePort } from '../support/free-ports.ts';
import { RedisServerProcess } from '../support/redis/redis.ts';
import { itRepliesAsTheOtherServer } from '../support/redis/redis-comparison.ts';
import { RespClient, type RespReply } from '../support/redis/resp-client.ts';

let cluster: Cluster;
let redis: RedisServerProcess;
let port: number;

beforeAll(async () => {
  [cluster, redis, port] = await Promise.all([newClusterInShape(), RedisServerProcess.start(), freeBasePort(1)]);
  await startInShape(cluster, { args: ['--redis-listen', `127.0.0.1:${port}`] });
  await cluster.client('us-1').putNamespace('exact', { mode: 'strong' });
  await cluster.client('us-1').putNamespace('last', { conflict: 'lww' });
});
afterAll(() => Promise.all([cluster?.remove(), redis?.stop()]));

async function clientOf(namespace: string): Promise<RespClient> {
  const client = new RespClient(port);
  expect(await client.pipeline(`AUTH ${namespace} any`, 'FLUSHDB')).toEqual(['+OK', '+OK']);
  return client;
}

describe.each([
  ['default', '2'],
  ['last', '3'],
  ['exact', '3'],
])('the namespace %s over RESP%s', (namespace, protocol) => {
  itRepliesAsTheOtherServer({ ports: () => [port, redis.port], namespace, protocol, runs: 24, comparesTexts: false });

  it('loses no change of clients that change one key at once', async () => {
    const clients = await Promise.all(Array.from({ length: 8 }, () => clientOf(namespace)));
    await Promise.all(
      clients.map((client, at) => client.pipeline('INCR n', 'APPEND text x', `HSET hash ${at} v`, 'HINCRBY hash n 2')),
    );
    expect(await clients[0]?.pipeline('GET n', 'STRLEN text', 'HLEN hash', 'HGET hash n')).toEqual(['8', 8, 9, '16']);
  });
});

describe('a node with a Redis port', () => {
  it('has the same keys over HTTP', async () => {
    const [client, http] = [await clientOf('default'), cluster.client('us-1')];
    await client.pipeline(['SET', 'gr\xc3\xb6\xc3\x9fe', '\xc3\xa4', 'EX', '600'], 'INCRBY visits 2');
    await http.put('cart', { tea: 1 });
    expect(await http.get('größe')).toMatchObject({ value: 'ä', expiresAt: expect.any(String) });
    expect([await http.increment('visits'), await client.send('GET cart')]).toEqual([3, '{"tea":1}']);
  });

  it('lets values expire, and gives them the default TTL of their namespace', async () => {
    await cluster.client('us-1').putNamespace('brief', { defaultTtl: 86_400 });
    const client = await clientOf('brief');
    const replies = await client.pipeline(
      'SET a 1',
      'INCR b',
      'HSET c f v',
      'SET d 1 PX 1',
      'SET e 1',
      'PEXPIRE e 1',
      'TTL a',
      'TTL b',
      'TTL c',
    );
    expect(replies.slice(-3)).toEqual(Array.from({ length: 3 }, () => expect.closeTo(86_400, -3)));
    await expect.poll(() => client.send('EXISTS d e')).toBe(0);
  });

  it('scans each key once, on any connection', async () => {
    const clients = [await clientOf('default'), await clientOf('default')];
    const keys = Array.from({ length: 95 }, (_none, at) => `user:${at}`).sort();
    await clients[0]?.pipeline(['MSET', ...[...keys, 'user', 'v'].flatMap((key) => [key, '1'])], 'SADD user:set a');
    const found: RespReply[] = [];
    let cursor = '0';
    do {
      const [next, page] = (await clients.reverse()[0]!.send(`SCAN ${cursor} MATCH user:* TYPE string COUNT 7`)) as [
        string,
        string[],
      ];
      found.push(...page);
      cursor = String(Number(next));
    } while (cursor !== '0');
    expect(found).toEqual(keys);
    expect(await clients[0]?.send('SCAN 0 TYPE text')).toBe("-ERR unknown type name 'text'");
    expect(await clients[0]?.send('SCAN 12345')).toContain('-INVALID_CURSOR');
  });

  it('makes a database like the namespace of its user, and empties only its own', async () => {
    const [client, other] = [await clientOf('exact'), await clientOf('last')];
    await other.send('SET a 1');
    expect(await client.pipeline('SET a 0', 'SELECT 3', 'SET a 3', 'FLUSHALL', 'GET a', 'SELECT 0', 'GET a')).toEqual([
      '+OK',
      '+OK',
      '+OK',
      '+OK',
      null,
      '+OK',
      null,
    ]);
    expect([(await cluster.client('us-1').namespace('exact-3')).mode, await other.send('GET a')]).toEqual([
      'strong',
      '1',
    ]);
  });

  it('counts the keys of each database in INFO', async () => {
    await cluster.client('us-1').putNamespace('counted', {});
    const client = await clientOf('counted');
    await client.pipeline('MSET a 1 b 2 c 3', 'DEL c', 'EXPIRE a 100000', 'SELECT 2', 'SADD a 1');
    // Only the keys in this node's store count.
    const counts = SHAPE === 'no-replica' ? '' : 'db0:keys=2,expires=1,avg_ttl=0\r\ndb2:keys=1,expires=0,avg_ttl=0\r\n';
    await expect.poll(() => client.send('INFO keyspace')).toBe(`# Keyspace\r\n${counts}`);
  });

  it('tells a Redis client on its HTTP port where to go', async () => {
    expect(await new RespClient(Number(new URL(cluster.url('us-1')).port)).send('PING')).toContain('--redis-listen');
  });

  it('shows rejected commands in its metrics', async () => {
    await (await clientOf('default')).send('ZADD a 1 b');
    expect(await (await fetch(`${cluster.url('us-1')}/metrics`)).text()).toMatch(
      /^meridian_redis_refused_total\{command="zadd".* 1$/m,
    );
  });
});

describe('meridian redis-check', () => {
  it('says which commands of a server would be rejected, and why', async () => {
    const client = new RespClient(redis.port);
    const check = () => runCommand(['redis-check', `127.0.0.1:${redis.port}`]);
    await client.pipeline('CONFIG RESETSTAT', 'PING');
    expect(await check()).toMatchObject({ code: 1, out: expect.stringContaining('no application commands') });
    await client.send('SET a 1');
    expect(await check()).toMatchObject({ code: 0, out: expect.stringMatching(/SET +1 +works/) });
    await client.pipeline('LPUSH list 1', ['EVAL', 'return redis.call("lpush", "list", 2)', '0']);
    expect(await check()).toMatchObject({
      code: 1,
      out: expect.stringMatching(/LPUSH +2 +refused: Meridian has no lists/),
    });
  });

  it('names what keeps it from reading them', async () => {
    expect(await runCommand(['redis-check', `127.0.0.1:${await freeBasePort(1)}`])).toMatchObject({
      code: 5,
      err: expect.stringContaining('ECONNREFUSED'),
    });
    expect(await runCommand(['redis-check', `127.0.0.1:${port}`])).toMatchObject({
      code: 1,
      err: expect.stringContaining('does not count'),
    });
  });
});
