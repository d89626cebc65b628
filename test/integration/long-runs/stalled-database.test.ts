// @module-tag ci

import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../../support/cluster.ts';
import { ask } from '../../support/http.ts';
import { storeIn } from '../../support/postgres/databases.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';

const SHARING = ['us-1', 'us-2'];

it('another region takes the writes while PostgreSQL waits for its synchronous standby', async () => {
  const server = await PostgresServer.start();
  onTestFinished(() => server.remove());
  const us = SHARING.map((name) => ({ name, store: storeIn(server, 'us'), storeName: 'us' }));
  const cluster = await newCluster({ us, eu: ['eu-1'] });
  onTestFinished(() => cluster.remove());
  await cluster.startAll();
  const requireStandby = async (name: string): Promise<void> => {
    await server.query(`ALTER SYSTEM SET synchronous_standby_names = '${name}'`);
    await server.query('SELECT pg_reload_conf()');
  };
  const put = (node: string, key: string) =>
    ask(`${cluster.url(node)}/kv/${key}`, { method: 'PUT', body: { value: 1 } });
  const stateAfterWrite = async (node: string) => {
    await put(node, `any-${node}`);
    return (await cluster.client(node).health()).state;
  };
  const states = () => Promise.all(SHARING.map(stateAfterWrite));

  await requireStandby('absent');
  await expect.poll(states).toEqual(['stalled', 'stalled']);
  for (const node of SHARING) {
    await expect.poll(async () => (await put(node, node)).status).toBeLessThan(300);
    expect((await ask(`${cluster.url(node)}/health/ready`)).status).toBe(200);
  }

  await requireStandby('');
  await expect.poll(states).toEqual(['serving', 'serving']);
  for (const node of SHARING)
    await expect.poll(async () => (await ask(`${cluster.url(node)}/kv/${node}?consistency=eventual`)).status).toBe(200);
});
