import { setTimeout } from 'node:timers/promises';
import type { Store } from '@meridian/server/ports/store';
import type { Client } from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { bytes, key, text } from '../store/moves.ts';
import { dropSchemas, openIn, withClient } from './schemas.ts';

const MOVES = 20;
const WRITERS = 3;
const COUNTER = key('counter');

export function hasCitus(): Promise<boolean> {
  return withClient(
    async (client) => (await client.query("SELECT FROM pg_extension WHERE extname = 'citus'")).rowCount === 1,
  );
}

/** Otherwise the tests might run only on the coordinator. */
export function createDistributed(schema: string): Promise<unknown> {
  return withClient((client) =>
    client.query(`SET LOCAL citus.enable_schema_based_sharding = on; CREATE SCHEMA ${client.escapeIdentifier(schema)}`),
  );
}

/** Uses logical replication if the cluster allows it, as the rebalancer does. Otherwise writes block during the move. */
async function moveToAnotherWorker(client: Client, schema: string): Promise<void> {
  const { rows } = await client.query(
    `SELECT nodename, nodeport, current_setting('wal_level') AS level FROM pg_dist_node
      WHERE isactive AND shouldhaveshards AND noderole = 'primary'
      AND groupid NOT IN (SELECT groupid FROM pg_dist_placement JOIN pg_dist_shard USING (shardid) WHERE logicalrelid = $1::regclass)`,
    [`${schema}.records`],
  );
  if (rows.length === 0) throw new Error('Moving a schema needs two Citus workers.');
  const [{ nodename, nodeport, level }] = rows;
  const mode = level === 'logical' ? 'force_logical' : 'block_writes';
  await client.query('SET lock_timeout = 0; SET idle_in_transaction_session_timeout = 0');
  // A shard cannot return to a worker until its old copy there is dropped, which running statements can delay.
  const orphans = async () => {
    await client.query('CALL citus_cleanup_orphaned_resources()');
    return (await client.query('SELECT FROM pg_dist_cleanup WHERE starts_with(object_name, $1)', [schema])).rowCount;
  };
  await expect.poll(orphans, { interval: 200, timeout: 60_000 }).toBe(0);
  await client.query('SELECT citus_schema_move($1::regnamespace, $2, $3::int, $4)', [schema, nodename, nodeport, mode]);
}

/** Returns the new value. */
function increment(store: Store): Promise<number> {
  return store.update([COUNTER], (view) => {
    const result = Number(text(view.record(0)) ?? 0) + 1;
    return { writes: [{ key: COUNTER, record: bytes(String(result)) }], result };
  });
}

export function describeCitus(newSchema: () => Promise<string>): void {
  async function open(count: number) {
    const schema = await newSchema();
    onTestFinished(() => dropSchemas((name) => name === schema));
    const stores: Store[] = [];
    while (stores.length < count) stores.push(await openIn(schema));
    for (const store of stores) onTestFinished(() => store.close());
    return { schema, stores, first: stores[0] as Store };
  }

  describe('a store on Citus', () => {
    it('loses and repeats no write while its schema moves between workers', async () => {
      const { schema, stores, first } = await open(WRITERS);
      const acknowledged: number[] = [];
      const failures: unknown[] = [];
      let isMoving = true;
      const writers = stores.map(async (store) => {
        while (isMoving)
          await increment(store).then(
            (value) => acknowledged.push(value),
            (error) => failures.push(error),
          );
      });
      try {
        for (let move = 0; move < MOVES; move++) {
          await withClient((client) => moveToAnotherWorker(client, schema));
          await setTimeout(100);
        }
      } finally {
        isMoving = false;
        await Promise.all(writers);
      }
      console.log(
        `${acknowledged.length} writes were acknowledged during ${MOVES} moves, and ${failures.length} failed.`,
      );
      // Citus blocks writes at the end of a move. If that outlasts their timeout, they may fail, but without any effect.
      for (const failure of failures)
        expect(failure).toMatchObject({ isDoubtful: false, message: expect.stringContaining('timeout') });
      expect(acknowledged.length).toBeGreaterThan(MOVES);
      expect(new Set(acknowledged).size, 'distinct results').toBe(acknowledged.length);
      expect(Number(text(await first.get(COUNTER)))).toBe(acknowledged.length);
    }, 900_000);

    it("reports the size of the worker's table", async () => {
      const { schema, first } = await open(1);
      await withClient(async (client) => {
        await client.query(
          `INSERT INTO ${schema}.records SELECT int4send(n), n, repeat('x', 100)::bytea FROM generate_series(1, 20000) AS n`,
        );
        await client.query(`ANALYZE ${schema}.records`);
      });
      const { records, bytesUsed } = await first.metrics();
      expect(records).toBeGreaterThan(18_000);
      expect(bytesUsed).toBeGreaterThan(2_000_000);
    });
  });
}
