// @module-tag release/storage

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { cockroach } from '../../support/postgres/imitated-engines.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { PostgresProxy } from '../../support/postgres/postgres-proxy.ts';
import { ROOT } from '../../tiers/tiers.ts';

let server: PostgresServer;
let proxy: PostgresProxy;
beforeAll(async () => {
  server = await PostgresServer.start({ settings: { fsync: 'off' } });
  proxy = await PostgresProxy.start(server.port, cockroach());
});
afterAll(async () => {
  await proxy?.close();
  await server?.remove();
});

function conformance(url: string, ...words: string[]) {
  const env = { ...process.env, STORE_URL: url, NO_COLOR: '1' };
  return promisify(execFile)(process.execPath, [join(import.meta.dirname, 'main.ts'), ...words], { env });
}

it('passes behind the imitation of CockroachDB, and leaves the database as it was', async () => {
  await server.query('CREATE SCHEMA live; CREATE TABLE live.records AS SELECT 1 AS kept');
  const schemas = () => server.query('SELECT nspname FROM pg_namespace ORDER BY 1');
  const before = await schemas();
  const { stdout } = await conformance(server.url('postgres', proxy.port, '?schema=live'));
  expect(stdout).toMatch(/Tests +\d{2,} passed/);
  expect(await schemas()).toEqual(before);
  expect(await server.query('SELECT * FROM live.records')).toEqual([{ kept: 1 }]);
});

it('fails on an engine that loses rows', async () => {
  const losing = await PostgresProxy.start(server.port, (message) =>
    Buffer.from(message.toString('latin1').replace('record = excluded.record', 'record =  records.record'), 'latin1'),
  );
  const outcome = conformance(server.url('postgres', losing.port), '-t', 'loses no concurrent increment');
  await expect(outcome.finally(() => losing.close())).rejects.toMatchObject({
    code: 1,
    stdout: expect.stringContaining('1 failed'),
  });
});

it('says why it cannot begin', async () => {
  await expect(conformance('')).rejects.toThrow('name the database: STORE_URL=');
  await expect(conformance(server.url('missing'))).rejects.toThrow('cannot be used: database "missing" does not exist');
});

it.each(['SIGINT', 'SIGHUP'] as const)('drops its schemas after %s', async (signal) => {
  const schemas = () => server.query("SELECT 1 FROM pg_namespace WHERE nspname LIKE 'meridian_conformance%'");
  const outcome = conformance(server.url('postgres'));
  await expect.poll(schemas, { timeout: 60_000 }).not.toEqual([]);
  outcome.child.kill(signal);
  await expect(outcome).rejects.toMatchObject({ code: 1 });
  expect(await schemas()).toEqual([]);
});

it('keeps a $ in a URL that is an argument of make', async () => {
  const words = ['--old-file=setup', 'conformance', `STORE_URL=${server.url('mi$sing')}`];
  await expect(promisify(execFile)('make', words, { cwd: ROOT })).rejects.toThrow('database "mi$sing" does not exist');
});
