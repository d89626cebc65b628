import type { StoreMetrics } from '../../ports/store.ts';
import type { PostgresReads } from './reads.ts';

/** Up to this number, records are counted. Above it, the server's estimate is used. */
const COUNTED_MAX = 10_000;

/**
 * `bytesUsed` is 0 on an engine that cannot tell. `bytesFree` is unknown: a server does not tell how much room its disks have.
 */
export async function measureStore(reads: PostgresReads, schema: string): Promise<StoreMetrics> {
  const [records, bytesUsed] = await Promise.all([countRecords(reads, schema), bytesOf(reads, schema)]);
  return { engine: 'postgres', records, bytesUsed, bytesFree: undefined };
}

async function countRecords(reads: PostgresReads, schema: string): Promise<number> {
  const counted = await number(
    reads,
    'count',
    `SELECT count(*) FROM (SELECT 1 FROM "${schema}".records LIMIT ${COUNTED_MAX + 1}) AS counted`,
  );
  if (counted <= COUNTED_MAX) return counted;
  // Rows per page when the table was last analysed, times its present size. PostgreSQL's planner estimates the same way.
  const estimated = await number(
    reads,
    'estimate',
    `SELECT round(reltuples::numeric / relpages * (pg_relation_size(oid) / current_setting('block_size')::int))::bigint
      FROM pg_class WHERE oid = '"${schema}".records'::regclass AND relpages > 0 AND reltuples > 0`,
  ).catch(() => 0);
  return Math.max(counted, estimated);
}

function bytesOf(reads: PostgresReads, schema: string): Promise<number> {
  return number(reads, 'size', `SELECT pg_total_relation_size('"${schema}".records'::regclass)`).catch(() => 0);
}

async function number(reads: PostgresReads, name: string, text: string): Promise<number> {
  const rows = await reads.run({ name, text });
  return Number(rows[0]?.[0] ?? 0);
}
