// @module-tag ci

import { expect, it } from 'vitest';
import { Section } from '../../support/manual.ts';
import { append, put, read, wordsIn } from '../../support/postgres/postgres-transactions.ts';
import { expectGuarded, name, open, REJECTION, server, sql, useGuardedDatabase } from './write-guard.testing.ts';

useGuardedDatabase();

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
