// @module-tag release/storage

import { setTimeout as sleep } from 'node:timers/promises';
import { NO_SEQUENCE, type RecordKey, type StoreName } from '@meridian/core/base/ids';
import {
  openPostgresDatabase,
  type PostgresDatabase,
  type PostgresDatabaseOptions,
} from '@meridian/server/adapters/postgres/postgres-database';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { NOTHING_SEEN, put, read } from '../../support/postgres/postgres-transactions.ts';
import { systemRandom } from '../../support/system-random.ts';

const ROLE = 'application';

let server: PostgresServer;
let name: string;
const opened: PostgresDatabase[] = [];

beforeAll(async () => {
  server = await PostgresServer.start({ settings: { wal_writer_delay: '10s' } });
  await server.query(`CREATE ROLE ${ROLE} LOGIN SUPERUSER PASSWORD 'secret'`);
});
afterAll(() => server?.remove());
beforeEach(async () => {
  name = await server.newDatabase();
});
afterEach(async () => {
  await Promise.all(opened.splice(0).map((database) => database.close()));
  // Reset the server first, because other commits may wait for standbys until then.
  await server.query('ALTER SYSTEM RESET ALL');
  await server.query('SELECT pg_reload_conf()');
  await server.query(`ALTER ROLE ${ROLE} RESET ALL`);
});

async function open(changes: Partial<PostgresDatabaseOptions> = {}): Promise<PostgresDatabase> {
  const database = await openPostgresDatabase({
    settings: server.settings(name, { user: ROLE, password: 'secret' }),
    storeName: 'us-1' as StoreName,
    random: systemRandom,
    clock: systemClock,
    ...changes,
  });
  opened.push(database);
  return database;
}

/** Changes a server setting, and waits until sessions use it. */
async function alterSystem(setting: string, value: string): Promise<void> {
  await server.query(`ALTER SYSTEM SET ${setting} = '${value}'`);
  await server.query('SELECT pg_reload_conf()');
  const isLoaded = async () =>
    (await server.query(`SELECT 1 WHERE current_setting('${setting}') = '${value}'`)).length > 0;
  await eventually(isLoaded, { what: `${setting} = ${value}`, everyMs: 10 });
}

/** Records the value of synchronous_commit in each write transaction. Returns a function that reads the last one. */
async function watchTurns(): Promise<() => Promise<unknown>> {
  await server.query(
    `CREATE TABLE public.in_force (at serial, level text);
    CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      INSERT INTO public.in_force (level) VALUES (current_setting('synchronous_commit')); RETURN NULL;
    END $$;
    CREATE TRIGGER note AFTER INSERT ON meridian.turns FOR EACH ROW EXECUTE FUNCTION public.note()`,
    name,
  );
  return async () => (await server.query('SELECT level FROM public.in_force ORDER BY at DESC LIMIT 1', name))[0]?.level;
}

describe('a write', () => {
  it('survives a crash, although synchronous_commit was turned off after the node had connected', async () => {
    const database = await open();
    await put(database, 'k', 'old');
    await alterSystem('synchronous_commit', 'off');
    await put(database, 'k', 'new');
    await server.kill();
    await server.startAgain();
    expect(await read(database, 'k')).toBe('new');
  });

  it.each([
    ['off', 'on'],
    ['local', 'local'],
    ['remote_write', 'remote_write'],
    ['on', 'on'],
    ['remote_apply', 'remote_apply'],
  ])('with the server setting synchronous_commit=%s is committed with %s', async (setting, inForce) => {
    const database = await open();
    const level = await watchTurns();
    await alterSystem('synchronous_commit', setting);
    await put(database, 'k', 'after a reload');
    expect(await level()).toBe(inForce);
    await alterSystem('synchronous_commit', 'on');
    for (const place of [`ROLE ${ROLE}`, `DATABASE ${name}`]) {
      await server.query(`ALTER ${place} SET synchronous_commit = '${setting}'`);
      await server.query(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '${name}'`);
      await put(database, 'k', 'on a new connection');
      expect(await level()).toBe(inForce);
      await server.query(`ALTER ${place} RESET synchronous_commit`);
    }
  });

  it('is not acknowledged without its standbys, even if the role hides the warning about them', async () => {
    await server.query(`ALTER ROLE ${ROLE} SET client_min_messages = error`);
    const settings = server.settings(name, { user: ROLE, password: 'secret', statementTimeoutMs: 500 });
    const database = await open({ settings, retryMs: 500 });
    await put(database, 'k', 'old');
    await alterSystem('synchronous_standby_names', 'away');
    const written = put(database, 'k', 'new').then(
      () => 'made',
      (error: unknown) => error,
    );
    const cancelled = () =>
      server.query(`SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'`);
    await eventually(async () => (await cancelled()).length > 0, { what: 'a wait for standbys', everyMs: 10 });
    expect(await written).toMatchObject({ isDoubtful: true });
  });
});

describe('a server that may lose commits', () => {
  it('is logged once after each change that causes this', async () => {
    const logged: object[] = [];
    const database = await open({ log: { warn: (fields) => void logged.push(fields) } });
    await put(database, 'k', '1');
    expect(logged).toEqual([]);
    for (const setting of ['fsync', 'full_page_writes']) {
      await alterSystem(setting, 'off');
      for (const text of ['2', '3']) await put(database, 'k', text);
      expect(logged.splice(0)).toEqual([{ event: 'postgres.unsafe_setting', setting: `${setting} = off` }]);
    }
  });

  it('is logged when the store is opened, and not again with the first write', async () => {
    await alterSystem('fsync', 'off');
    const logged: object[] = [];
    const database = await open({ log: { warn: (fields) => void logged.push(fields) } });
    expect(logged).toEqual([{ event: 'postgres.unsafe_setting', setting: 'fsync = off' }]);
    await put(database, 'k', '1');
    expect(logged).toHaveLength(1);
  });

  it.each([
    ['Neon', `ALTER DATABASE NAME SET neon.timeline_id = '70a96b36'`],
    ['Amazon Aurora', `CREATE FUNCTION aurora_version() RETURNS text LANGUAGE sql AS 'SELECT text ''17.4'''`],
  ])('is not %s, where the data lies elsewhere', async (_engine, mark) => {
    await server.query(mark.replace('NAME', name), name);
    await alterSystem('fsync', 'off');
    const logged: object[] = [];
    await put(await open({ log: { warn: (fields) => void logged.push(fields) } }), 'k', '1');
    expect(logged).toEqual([]);
  });
});

describe('settings of a role', () => {
  it.each([
    ['search_path', 'shadows, pg_catalog'],
    ['default_transaction_isolation', 'serializable'],
    ['statement_timeout', '20'],
    ['lock_timeout', '1'],
    ['idle_in_transaction_session_timeout', '1'],
    ['idle_session_timeout', '150'],
    ['transaction_timeout', '150'],
    ['bytea_output', 'escape'],
    ['standard_conforming_strings', 'off'],
    ['DateStyle', 'German'],
    ['client_encoding', 'LATIN1'],
    ['enable_indexscan', 'off'],
  ])('%s = %s change nothing', async (setting, value) => {
    await server.query(
      `CREATE SCHEMA shadows; CREATE FUNCTION shadows.octet_length(bytea) RETURNS int LANGUAGE sql AS 'SELECT 1 / 0'`,
      name,
    );
    await server.query(`ALTER ROLE ${ROLE} SET ${setting} = ${value}`);
    const database = await open();
    const key = 'ключ\0\\x41';
    for (const text of ['\\x00 é', '']) {
      await put(database, key, text);
      expect(await read(database, key)).toBe(text);
    }
    await sleep(200);
    await put(database, key, 'later');
    const limits = { rowsMax: 10, bytesMax: 1_000 };
    const scanned = await database.scan('' as RecordKey, '\uffff' as RecordKey, limits);
    const changed = await database.changes(NO_SEQUENCE, limits);
    expect([scanned.rows.length, changed.rows.length]).toEqual([1, 1]);
    expect((await database.readState(NOTHING_SEEN)).version).toBe(3);
    expect(database.counters).toMatchObject({ retries: 0, unknownOutcomes: 0, connections: 1 });
  });
});
