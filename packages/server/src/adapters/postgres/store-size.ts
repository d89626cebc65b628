// Measures the record count and disk usage of a PostgreSQL store.

import type { StoreMetrics } from '../../ports/store.ts';
import { queryCitusWorker } from './citus.ts';
import type { PostgresReads } from './reads.ts';
import { namedStatement, type Statement } from './statement.ts';

/** Up to this number, records are counted. Above it, the server's estimate is used. */
const EXACT_COUNT_MAX = 10_000;

// `%L` stands for the name of the table.
const SIZE = namedStatement('size', 'SELECT pg_total_relation_size(%L::regclass)');
/** Rows per page when the table was last analysed, times its current size. PostgreSQL's planner estimates the same way. */
const ESTIMATE = namedStatement(
  'estimate',
  `SELECT round(reltuples::numeric / relpages * (pg_relation_size(oid) / current_setting('block_size')::int))::bigint
    FROM pg_class WHERE oid = %L::regclass AND relpages > 0 AND reltuples > 0`,
);

/**
 * `isOnWorker` is true if Citus keeps the table on a worker server, which must then be asked for the statistics.
 * `bytesUsed` is 0 on an engine that cannot report it. `bytesFree` is unknown, because a server does not report its
 * free disk space.
 */
export async function measureStore(reads: PostgresReads, schema: string, isOnWorker: boolean): Promise<StoreMetrics> {
  const table = `"${schema}".records`;
  const firstCellOf = async (name: string, text: string) => (await reads.run({ name, text }))[0]?.[0];
  const statistic = async ({ name, text }: Statement): Promise<number> => {
    const value = isOnWorker
      ? queryCitusWorker(reads, schema, text)
      : firstCellOf(name, text.replace('%L', `'${table}'`));
    return Number((await value.catch(() => 0)) ?? 0);
  };
  const [count, bytesUsed] = await Promise.all([
    // Only the marker's row has the sequence 0.
    firstCellOf(
      'count',
      `SELECT count(*) FROM (SELECT 1 FROM ${table} WHERE sequence > 0 LIMIT ${EXACT_COUNT_MAX + 1}) AS counted`,
    ),
    statistic(SIZE),
  ]);
  const cappedCount = Number(count ?? 0);
  const records = cappedCount <= EXACT_COUNT_MAX ? cappedCount : Math.max(cappedCount, await statistic(ESTIMATE));
  return { engine: 'postgres', records, bytesUsed, bytesFree: undefined };
}
