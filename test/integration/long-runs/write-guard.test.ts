// @module-tag ci

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { StoreName } from '@meridian/core/base/ids';
import { openPostgresDatabase, type PostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import type { PostgresSettings } from '@meridian/server/adapters/postgres/settings';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { Section } from '../../support/manual.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { append, put, read, wordsIn } from '../../support/postgres/postgres-transactions.ts';
import { condaProgram } from '../../support/system-packages.ts';
import { systemRandom } from '../../support/system-random.ts';

const REJECTION = 'only Meridian may change meridian.records';

let server: PostgresServer;
/** The database of the running test. It has a store with the key `k`. */
let name: string;
beforeAll(async () => {
  server = await PostgresServer.start({ settings: { wal_level: 'logical' } });
});
afterAll(() => server.remove());
beforeEach(async () => {
  name = await server.newDatabase();
  const database = await open();
  await put(database, 'k', 'v');
  await database.close();
});

async function open(changes: Partial<PostgresSettings> = {}, database = name): Promise<PostgresDatabase> {
  const parts = { storeName: 'us-1' as StoreName, random: systemRandom, clock: systemClock };
  const opened = await openPostgresDatabase({ settings: server.settings(database, changes), ...parts });
  onTestFinished(() => opened.close());
  return opened;
}

const sql = (text: string, database = name) => server.query(text, database);
const expectGuarded = (database = name) =>
  expect(sql('DELETE FROM meridian.records', database)).rejects.toThrow(REJECTION);

it('rejects every change of the records by another program, even by a superuser', async () => {
  const database = await open();
  for (const statement of [
    'DELETE FROM meridian.records WHERE sequence > 0',
    "UPDATE meridian.records SET record = ''",
    "INSERT INTO meridian.records VALUES ('a', 99, '')",
    'TRUNCATE meridian.records',
    'MERGE INTO meridian.records USING meridian.store ON true WHEN MATCHED THEN DELETE',
  ])
    await expect(sql(statement), statement).rejects.toThrow(REJECTION);
  expect([await read(database, 'k'), database.warnings]).toEqual(['v', []]);
});

it('lets nodes write that start together and wait for each other, also after others shared the lock', async () => {
  await sql('DROP FUNCTION meridian.reject_other_writers CASCADE');
  const nodes = await Promise.all([open(), open(), open({ isPooled: true })]);
  const shareLock = () => sql('SELECT FROM meridian.store FOR KEY SHARE; SELECT pg_sleep(0.05)');
  for (let round = 0; round < 5; round++)
    await Promise.all([shareLock(), shareLock(), ...nodes.map((node) => append(node, 'list', 'a')), expectGuarded()]);
  expect(wordsIn(await read(nodes[0], 'list'))).toHaveLength(15);
});

it.each(['DROP TRIGGER only_meridian ON meridian.records', 'ALTER TABLE meridian.records DISABLE TRIGGER ALL'])(
  'is back at the next start after %s',
  async (statement) => {
    await sql(statement);
    await open();
    await expectGuarded();
  },
);

it('runs with a role that may not install the guard, and warns', async () => {
  await sql(`DROP TRIGGER only_meridian ON meridian.records; CREATE ROLE app LOGIN PASSWORD 'app';
    GRANT USAGE ON SCHEMA meridian TO app; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA meridian TO app`);
  const asApp = { user: 'app', password: 'app' };
  const database = await open(asApp);
  await put(database, 'k', 'unguarded');
  expect(database.warnings).toEqual([{ text: expect.stringContaining('a role that owns the schema') }]);
  await open();
  const guarded = await open(asApp);
  await put(guarded, 'k', 'guarded');
  expect([await read(guarded, 'k'), guarded.warnings]).toEqual(['guarded', []]);
});

it("allows the manual's own SQL", async () => {
  const [listing = ''] = new Section('operations/postgres.md', 'Listing keys').blocks('sql');
  await sql(listing);
  await sql('ALTER TABLE meridian.records ALTER key TYPE bytea, ALTER record TYPE bytea');
  await sql('VACUUM (FULL, ANALYZE) meridian.records');
  await expectGuarded();
});

it('lets logical replication fill and change a guarded table', async () => {
  const copy = await server.newDatabase();
  await (await open({}, copy)).close();
  await sql('CREATE PUBLICATION moving FOR TABLE meridian.records');
  // A subscription cannot create its own slot on the same server.
  await sql("SELECT pg_create_logical_replication_slot('moving', 'pgoutput')");
  await sql(
    `CREATE SUBSCRIPTION moving CONNECTION '${server.url(name)}' PUBLICATION moving WITH (create_slot = false)`,
    copy,
  );
  const rows = (database: string) => sql('SELECT * FROM meridian.records ORDER BY key', database);
  await expect.poll(() => rows(copy), { timeout: 30_000 }).toEqual(await rows(name));
  await put(await open(), 'k', 'changed');
  await expect.poll(() => rows(copy), { timeout: 30_000 }).toEqual(await rows(name));
  await expectGuarded(copy);
});

describe('pg_restore', { tags: 'release/runbooks' }, () => {
  let directory: string;
  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'meridian-dump-'));
    await run('pg_dump --dbname "$DATABASE_URL" --format custom --file whole.dump');
    return () => rmSync(directory, { recursive: true });
  });

  function run(command: string, database = name): Promise<unknown> {
    const PATH = [dirname(condaProgram('postgresql', 'pg_restore')), process.env.PATH].join(delimiter);
    const env = { PATH, DATABASE_URL: server.url(database) };
    return promisify(execFile)('sh', ['-c', command], { cwd: directory, env });
  }
  const restore = (flags: string, database = name) =>
    run(`pg_restore --dbname "$DATABASE_URL" --exit-on-error ${flags} whole.dump`, database);

  it('restores a whole dump with its guard, into an empty database or over the old one', async () => {
    for (const database of [await server.newDatabase(), name]) {
      await restore('--clean --if-exists', database);
      await expectGuarded(database);
      expect(await read(await open({}, database), 'k')).toBe('v');
    }
  });

  it('cannot add old rows to a store', async () => {
    await expect(restore('--data-only --table records')).rejects.toThrow(REJECTION);
  });

  it("gives a table that was restored alone its indexes and its guard back, with the runbook's command", async () => {
    const indexes = () => sql("SELECT indexdef FROM pg_indexes WHERE schemaname = 'meridian' ORDER BY 1");
    const before = await indexes();
    await restore('--clean --table records');
    expect(await indexes()).toHaveLength(before.length - 2);
    for (const command of new Section('operations/runbooks.md', 'A table was emptied or restored alone').commands())
      await run(command);
    expect(await indexes()).toEqual(before);
    await expectGuarded();
    await put(await open(), 'k', 'new');
  });
});
