// @module-tag release/storage

import type { RecordKey, StoreName } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { SharedStore } from '@meridian/server/adapters/shared-store/shared-store';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { ALL, deadPagesOf, FIRST, LAST } from '../../conformance/store/moves.ts';
import { deadPageOf } from '../../simulation/ports/dead-page.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { put, read } from '../../support/postgres/postgres-transactions.ts';
import { systemRandom } from '../../support/system-random.ts';

interface Asked {
  readonly text: string;
  readonly values: unknown[] | undefined;
}

/** Statements that change the database, not those that read it or belong to a transaction. */
const REPLICATION_BATCH = /^(create|alter|drop|insert|update|delete) /i;
const DEFINITIONS = /^(create|alter|drop) /i;

let server: PostgresServer;
/** The statements with which a first start creates the schema. */
let steps: readonly Asked[];
let schema: unknown;

beforeAll(async () => {
  server = await PostgresServer.start();
  const asked: Asked[] = [];
  const spy = vi.spyOn(pg.Client.prototype, 'query');
  const name = await server.newDatabase();
  await open(name);
  for (const [text, values] of spy.mock.calls as unknown[][])
    if (typeof text === 'string' && REPLICATION_BATCH.test(text))
      asked.push({ text, values: values as unknown[] | undefined });
  spy.mockRestore();
  steps = asked.filter(({ text }) => !text.includes('DATABASE'));
  schema = await schemaOf(name);
});
afterAll(() => server?.remove());

async function open(name: string): Promise<void> {
  const database = await openPostgresDatabase({
    settings: server.settings(name),
    storeName: 'us-1' as StoreName,
    random: systemRandom,
    clock: systemClock,
    openMs: 1_000,
  });
  await put(database, 'k', 'v');
  expect(await read(database, 'k')).toBe('v');
  await database.close();
}

function schemaOf(name: string): Promise<unknown> {
  return server.query(
    `SELECT table_name, column_name, data_type, is_nullable FROM information_schema.columns WHERE table_schema = 'meridian'
      UNION ALL SELECT tablename, indexname, indexdef, '' FROM pg_indexes WHERE schemaname = 'meridian'
      UNION ALL SELECT conrelid::regclass::text, conname, pg_get_constraintdef(oid), '' FROM pg_constraint
        WHERE connamespace = 'meridian'::regnamespace ORDER BY 1, 2`,
    name,
  );
}

/** Runs each statement in its own transaction, like an engine without transactional definitions. */
async function runStatements(name: string, some: readonly Asked[]): Promise<void> {
  const client = new pg.Client({ connectionString: server.url(name) });
  await client.connect();
  for (const { text, values } of some) await client.query(text, values);
  await client.end();
}

describe('a first start that was interrupted, on an engine without transactional definitions', () => {
  it.each([
    ['all earlier statements', REPLICATION_BATCH],
    ['the definitions, but no rows', DEFINITIONS],
  ])('is continued from any point if the engine kept %s', async (_, kept) => {
    const made = steps.filter(({ text }) => kept.test(text));
    expect(made.length).toBeGreaterThan(6);
    for (let count = 1; count <= made.length; count++) {
      const name = await server.newDatabase();
      await runStatements(name, made.slice(0, count));
      await open(name).catch((error: unknown) => {
        throw new Error(`after ${count} steps, the last: ${made[count - 1]?.text}`, { cause: error });
      });
      expect(await schemaOf(name)).toEqual(schema);
    }
  });
});

describe('dead rows that an earlier release wrote', () => {
  it('are found once the upgrade is finished, beside those that nodes write meanwhile', async () => {
    const name = await server.newDatabase();
    const parts = { storeName: 'us-1' as StoreName, random: systemRandom, clock: systemClock };
    const database = await openPostgresDatabase({ settings: server.settings(name), ...parts });
    const store = new SharedStore({ database, ...parts });
    const write = (prefix: string, count: number) => {
      const keys = Array.from({ length: count }, (_none, at) => `${prefix}${at}` as RecordKey);
      const bytes = encodeRecord(record([sibling(dot('us-1.a', 1), 1, { body: null })]));
      return store.update(keys, () => ({ writes: keys.map((key) => ({ key, record: bytes })), result: null }));
    };
    try {
      await write('old', 2_500);
      // Earlier releases write no entries.
      await server.query('DELETE FROM meridian.dead_rows', name);
      await write('new', 10);
      expect((await deadPagesOf(store, 1)).flat()).toHaveLength(10);
      await Promise.all([store.requireVersion(10), write('old', 100)]);
      await expect.poll(async () => (await deadPagesOf(store, 1)).flat().length).toBe(2_510);
      const { rows } = await store.scan(FIRST, LAST, ALL);
      expect((await deadPagesOf(store, 1)).flat()).toEqual(deadPageOf(rows, 1, undefined, ALL).rows);
      expect(await server.query('SELECT place FROM meridian.dead_walk', name)).toEqual([]);
    } finally {
      await store.close();
    }
  });
});
