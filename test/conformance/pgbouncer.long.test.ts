// @module-tag release/storage

// The store on PostgreSQL behind PgBouncer in transaction mode, whose sessions other programs use too.

import { setTimeout } from 'node:timers/promises';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { SharedStore } from '@meridian/server/adapters/shared-store/shared-store';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { dropStore } from '../support/postgres/databases.ts';
import { PgBouncer } from '../support/postgres/pgbouncer.ts';
import { PostgresServer } from '../support/postgres/postgres.ts';
import { PostgresProxy } from '../support/postgres/postgres-proxy.ts';
import { append, read } from '../support/postgres/postgres-transactions.ts';
import { systemRandom } from '../support/system-random.ts';
import { describeSharedNodes } from './shared-nodes.ts';
import { describeStore, STORE_NAME } from './store.ts';

const PARTS = { storeName: STORE_NAME, clock: systemClock, random: systemRandom };
const SESSIONS = 3;
/** Longer than a working database needs on the slowest machine. */
const LONG_MS = 120_000;

let server: PostgresServer;
let pooler: PgBouncer;
let schemas = 0;
beforeAll(async () => {
  server = await PostgresServer.start({ settings: { fsync: 'off' } });
  pooler = await PgBouncer.start(server, SESSIONS);
});
afterAll(async () => {
  await pooler?.stop();
  await server?.remove();
});

function open(schema: string, port = pooler.port) {
  const settings = server.settings('postgres', { schema, port, poolSize: 2, statementTimeoutMs: LONG_MS });
  return openPostgresDatabase({ settings, retryMs: LONG_MS, ...PARTS });
}

async function makeMedium() {
  const schema = `store_${++schemas}`;
  return {
    open: async () => new SharedStore({ database: await open(schema), ...PARTS }),
    dispose: () => dropStore(server, schema),
  };
}

describeStore('pgbouncer', makeMedium, { isExclusive: false, propertyRuns: 20 });
describeSharedNodes('pgbouncer', makeMedium, (delayMs) => setTimeout(delayMs));

it('leaves no setting and no prepared statement in any session of the pooler', async () => {
  const database = await open('tidy');
  onTestFinished(() => database.close());
  await append(database, 'list', 'a');
  expect(await read(database, 'list')).toBe('a');
  const clients = Array.from({ length: SESSIONS }, () => new pg.Client(server.url('postgres', pooler.port)));
  onTestFinished(async () => void (await Promise.all(clients.map((client) => client.end()))));
  for (const client of clients) {
    await client.connect();
    // The open transaction keeps this session from the next client.
    await client.query('BEGIN');
    const { rows } = await client.query(`SELECT name FROM pg_prepared_statements UNION ALL
      SELECT name FROM pg_settings WHERE source = 'session' AND name NOT IN ('application_name', 'client_encoding')`);
    expect(rows).toEqual([]);
  }
});

it('lets a node that freezes in its transaction block the others only for seconds', async () => {
  const proxy = await PostgresProxy.start(pooler.port);
  const [frozen, other] = [await open('frozen', proxy.port), await open('frozen')];
  onTestFinished(async () => void (await Promise.all([frozen.close(), other.close(), proxy.close()])));
  await append(frozen, 'list', 'a');
  proxy.onNextCommit('frozen');
  const appended = append(frozen, 'list', 'b');
  await eventually(() => Promise.resolve(proxy.pending === 0), { what: 'the commit', everyMs: 1 });
  const beganMs = performance.now();
  await append(other, 'list', 'c');
  expect(performance.now() - beganMs).toBeLessThan(LONG_MS / 4);
  proxy.cut();
  await appended;
  expect(await read(other, 'list')).toBe('a c b');
});
