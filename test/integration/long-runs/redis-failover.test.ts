// @module-tag ci

import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../../support/cluster.ts';
import { ask } from '../../support/http.ts';
import { storeIn } from '../../support/postgres/databases.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { RedisServerProcess } from '../../support/redis/redis.ts';

async function startRedis(): Promise<RedisServerProcess> {
  const server = await RedisServerProcess.start({ settings: ['--repl-diskless-sync-delay', '0'] });
  onTestFinished(() => server.stop());
  return server;
}

/** Like a DNS name: a change of `target` affects only new connections. */
async function addressOf(target: RedisServerProcess) {
  const proxy = createServer((near) => pipeline(near, connect(address.target.port, '127.0.0.1'), near, () => {}));
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  const address = { target, url: `redis://127.0.0.1:${(proxy.address() as AddressInfo).port}?timeout=500ms` };
  return address;
}

async function startNode(cache: string) {
  const postgres = await PostgresServer.start();
  onTestFinished(() => postgres.remove());
  const cluster = await newCluster({ us: [{ name: 'us-1', store: storeIn(postgres, 'us'), cache }] });
  onTestFinished(() => cluster.remove());
  await cluster.startAll();
  const url = cluster.url('us-1');
  const hits = async () =>
    /cache_reads_total\{.*"hit".*\} (\d+)/.exec(await (await fetch(`${url}/metrics`)).text())?.[1];
  return {
    health: () => cluster.client('us-1').health(),
    put: (value: string) => cluster.client('us-1').put('key', value),
    read: async (key = 'key') => {
      const before = await hits();
      const { body } = await ask(`${url}/kv/${key}?consistency=eventual`);
      return { value: body?.value, isHit: (await hits()) !== before };
    },
  };
}

it('a node reports a demoted Redis, moves to the new primary, and ignores its outdated entries', async () => {
  const [first, second] = [await startRedis(), await startRedis()];
  const address = await addressOf(first);
  const node = await startNode(address.url);
  await second.command('REPLICAOF', '127.0.0.1', String(first.port));
  await node.put('old');
  await expect.poll(() => node.read()).toEqual({ value: 'old', isHit: true });
  await expect.poll(() => second.command('KEYS', '*key')).toHaveLength(1);

  await second.command('REPLICAOF', 'NO', 'ONE');
  await first.command('REPLICAOF', '127.0.0.1', String(second.port));
  await expect
    .poll(() => node.read('absent').then(node.health))
    .toMatchObject({
      status: 'degraded',
      problems: expect.arrayContaining([expect.stringMatching(/cache.*READONLY/)]),
    });
  await node.put('new');
  expect(await node.read()).toEqual({ value: 'new', isHit: false });

  address.target = second;
  await expect.poll(node.health).toMatchObject({ status: 'ok' });
  expect((await node.read()).value).toBe('new');
  await expect.poll(() => node.read()).toEqual({ value: 'new', isHit: true });
});
