// @module-tag release/recovery

import { setTimeout } from 'node:timers/promises';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../../support/cluster.ts';
import { filesWith } from '../../support/files-below.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';

const SECRET = 'Qz7onlyInWhatIsErased3Xk';

it('leaves no erased key or value in any file of PostgreSQL, once its advice is followed', async () => {
  const postgres = await PostgresServer.start();
  onTestFinished(() => postgres.remove());
  const store = postgres.url(await postgres.newDatabase());
  const cluster = await newCluster({ us: ['us-1', 'us-2'].map((name) => ({ name, store })), eu: ['eu-1'] });
  onTestFinished(() => cluster.remove());
  await cluster.startAll();
  const sql = new pg.Client({ connectionString: store });
  await sql.connect();
  onTestFinished(() => sql.end());
  const directory: string = (await sql.query('SHOW data_directory')).rows[0].data_directory;
  // Statistics can be compressed in their files.
  const sampled = async () => {
    const text = "SELECT tablename || '.' || attname AS name FROM pg_stats s WHERE s::text LIKE $1 ORDER BY 1";
    return (await sql.query(text, [`%${Buffer.from(SECRET).toString('hex')}%`])).rows.map(({ name }) => name);
  };

  const clients = ['eventual', 'strong'].map((namespace) => cluster.client('us-1', { namespace }));
  for (const mode of ['eventual', 'strong'] as const) await cluster.client('us-1').putNamespace(mode, { mode });
  for (const client of clients) {
    for (const key of ['merged', 'replaced', SECRET]) await client.put(key, { mail: SECRET });
    await client.delete(SECRET);
  }
  await sql.query('ANALYZE');
  await sql.query('SELECT pg_switch_wal()');
  await sql.query('CHECKPOINT');
  for (const client of clients) {
    await client.merge('merged', { mail: 'new' });
    await client.put('replaced', { mail: 'new' });
  }

  const erase = () => runCommand(['erase', '--yes', '--endpoint', cluster.url('us-1')]);
  // The strong key's tombstone stays for as long as the client could retry its delete.
  const [, againAt = ''] = /"meridian erase" again after (\S+Z)/.exec((await erase()).err) ?? [];
  await setTimeout(Date.parse(againAt) - Date.now() + 1_000);
  const { code, out, err } = await erase();
  expect([code, out], err).toEqual([0, expect.not.stringContaining('may stay')]);
  expect(await sampled()).toEqual(['dead_rows.key', 'records.key', 'records.record']);
  expect(filesWith(SECRET, directory).join()).toMatch(/base.*pg_wal/);
  for (const [statement] of err.matchAll(/^ .*;$/gm)) await sql.query(statement);
  expect([await sampled(), filesWith(SECRET, directory), filesWith(SECRET, cluster.directory)]).toEqual([[], [], []]);
  for (const client of clients) {
    await client.merge('merged', { later: 1 });
    expect((await client.get('merged'))?.value).toEqual({ mail: 'new', later: 1 });
  }
});
