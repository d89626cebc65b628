// @module-tag release/runbooks

import { readFile, writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../../support/cluster.ts';
import { ask } from '../../support/http.ts';
import { storeIn } from '../../support/postgres/databases.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';

it("a cluster's only store goes back to its original database after its loss was accepted", async () => {
  const server = await PostgresServer.start();
  onTestFinished(() => server.remove());
  await server.query('CREATE DATABASE live');
  const store = Object.assign(new URL(storeIn(server, 'us')), { pathname: '/live' }).href;
  const cluster = await newCluster({ us: ['us-1', 'us-2'].map((name) => ({ name, store })) });
  onTestFinished(() => cluster.remove());
  const client = cluster.client('us-1');
  const stateOf = async (node: string) => (await cluster.client(node).health()).state;
  const urlOf = (key: string, node = 'us-1') => `${cluster.url(node)}/namespaces/locks/kv/${key}`;
  const put = (key: string) => ask(urlOf(key), { method: 'PUT', body: { value: 1 } });
  const whileClosed = async (...statements: string[]): Promise<void> => {
    await server.query('ALTER DATABASE live ALLOW_CONNECTIONS false');
    await server.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'live'");
    for (const statement of statements) await server.query(statement);
    await server.query('ALTER DATABASE live ALLOW_CONNECTIONS true');
  };

  await cluster.startAll();
  // Only ids under which the copy has writes are fenced.
  await client.createNamespace('earlier', {});
  // `default` is defined in the background, and a node would not use a copy that lacks it.
  await expect.poll(async () => (await client.namespace('default')).partitionBy).toBe('tag');
  await whileClosed('CREATE DATABASE outdated TEMPLATE live');
  await client.createNamespace('locks', { mode: 'strong' });
  expect((await put('order')).status).toBe(201);
  await cluster.process('us-2').kill();
  await whileClosed('ALTER DATABASE live RENAME TO original', 'ALTER DATABASE outdated RENAME TO live');
  await expect.poll(() => put('lock').then(() => stateOf('us-1'))).toBe('majority-lost');
  await expect.poll(async () => (await client.health()).store.isFilled).toBe(true);
  await client.acceptLoss();
  expect((await ask(urlOf('order'))).status).toBe(404);

  await server.query('ALTER DATABASE original ALLOW_CONNECTIONS true');
  await writeFile(cluster.file, (await readFile(cluster.file, 'utf8')).replaceAll('/live', '/original'));
  cluster.spawn('us-2');
  await expect.poll(() => stateOf('us-2')).toBe('shut-out');
  await expect(cluster.client('us-2').acceptLoss()).rejects.toThrow('still in use at us-1');
  await cluster.process('us-1').kill();
  cluster.spawn('us-1');
  await expect.poll(() => stateOf('us-1')).toBe('shut-out');
  await client.acceptLoss();
  for (const node of cluster.nodes) {
    await expect.poll(() => stateOf(node)).toBe('serving');
    expect((await ask(urlOf('order', node))).status).toBe(200);
  }
});
