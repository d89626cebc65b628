// @module-tag ci

import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../../support/cluster.ts';
import { ask } from '../../support/http.ts';
import { storeIn } from '../../support/postgres/databases.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';

const KEYS = 900;
const BATCH = 100;
const MODES = ['eventual', 'strong'] as const;

it('a stray DELETE in one database costs no key, and a refill repairs it', async () => {
  const server = await PostgresServer.start();
  onTestFinished(() => server.remove());
  const cluster = await newCluster({
    us: [{ name: 'us-1', store: storeIn(server, 'us') }],
    eu: ['eu-1'],
    ap: ['ap-1'],
  });
  onTestFinished(() => cluster.remove());
  await cluster.startAll();
  const admin = cluster.client('eu-1', { timeoutMs: 30_000 });
  const count = async (node: string, namespace: string, level = 'eventual') => {
    const { body } = await ask(`${cluster.url(node)}/namespaces/${namespace}/kv/?limit=1000&consistency=${level}`);
    return (body as { items?: unknown[] }).items?.length;
  };
  const counts = (nodes = cluster.nodes) =>
    Promise.all(nodes.flatMap((node) => MODES.map((mode) => count(node, mode))));
  const stateOfUs = async () => (await cluster.client('us-1').health()).state;
  for (const mode of MODES) {
    await admin.createNamespace(mode, { mode });
    for (let from = 0; from < KEYS; from += BATCH) {
      const client = cluster.client(cluster.nodes[from % cluster.nodes.length] as string, {
        namespace: mode,
        timeoutMs: 30_000,
      });
      await Promise.all(Array.from({ length: BATCH }, (_none, at) => client.put(`k${from + at}`, at)));
    }
  }
  await expect.poll(() => counts()).toEqual(Array(6).fill(KEYS));

  // Both leave the marker's row, whose sequence is 0. Without it, see replaced-records.test.ts.
  for (const statement of ['sequence % 3 = 1', 'sequence > 0'].map((rows) => `DELETE FROM us.records WHERE ${rows}`)) {
    await admin.sync({});
    await server.damage(statement);
    expect(await count('us-1', 'eventual')).toBeLessThan(KEYS);
    await expect.poll(() => count('us-1', 'strong', 'strong')).toBe(KEYS);
    await admin.sync({});
    await expect.poll(stateOfUs).toBe('incomplete');
    expect(await counts(['eu-1', 'ap-1'])).toEqual(Array(4).fill(KEYS));

    await admin.refillStore('us-1');
    await cluster.waitUntilConnected();
    await expect.poll(stateOfUs).toBe('serving');
    await expect.poll(() => counts()).toEqual(Array(6).fill(KEYS));
  }

  // Without its state, the database is a new store that already has records.
  await server.query('TRUNCATE us.turns');
  await expect.poll(async () => (await cluster.client('us-1').health()).problems?.join()).toMatch(/restart/);
  await cluster.process('us-1').stop();
  await cluster.client('eu-1', { namespace: 'eventual' }).put('later', 1);
  const [{ last } = {}] = await server.query('SELECT max(sequence) AS last FROM us.records');
  await cluster.start('us-1');
  await expect.poll(stateOfUs).toBe('serving');
  expect((await cluster.client('us-1').health()).store.sequence).toBeGreaterThan(Number(last));
  expect(await counts(['us-1'])).toEqual([KEYS + 1, KEYS]);
});
