import type { ErasureStatus } from '@meridian/client/api/types';

/**
 * The SQL that removes erased data from PostgreSQL's files. Planner statistics hold samples of keys and values.
 * `ANALYZE` leaves the statistics of an empty table unchanged, but setting a column's type drops them. A recycled WAL
 * segment keeps its old content until it is reused, so the WAL is advanced through all its segments.
 */
const POSTGRES_STATEMENTS = [
  'SET search_path = meridian;',
  'ALTER TABLE records ALTER key TYPE bytea, ALTER record TYPE bytea;',
  'ALTER TABLE dead_rows ALTER key TYPE bytea;',
  'ALTER TABLE dead_walk ALTER place TYPE bytea;',
  'ALTER TABLE notes ALTER notes TYPE text;',
  'VACUUM (FULL, ANALYZE) records, dead_rows, dead_walk, notes;',
  'VACUUM FULL pg_statistic;',
  'ALTER SYSTEM SET wal_recycle = off;',
  'SELECT pg_reload_conf();',
  "SELECT pg_create_restore_point('erase'), pg_switch_wal() FROM pg_ls_waldir();",
  'CHECKPOINT;',
  'ALTER SYSTEM RESET wal_recycle;',
  'SELECT pg_reload_conf();',
];

/**
 * Yields notices about where values can remain after `meridian erase`, and what to do about it. `statuses` has each
 * node's final status, and `dropped` lists the dropped namespaces that can still be restored.
 */
export function* noticesAfterErasure(
  statuses: readonly ErasureStatus[],
  dropped: readonly string[],
): Generator<string> {
  // What each node could not erase: keys that may still hold old values, and unfinished restores.
  const unerased = statuses.flatMap((status) => status.unerased ?? []);
  if (unerased.some(({ keyCount }) => keyCount > 0)) {
    yield 'The live keys below may still hold old data: values that lost a conflict, expired or were replaced, or removed set members. To erase it, delete the key, run "meridian erase", and write the key again.';
    yield* new Set(
      unerased.flatMap(({ keys }) => keys.map(({ namespace, key }) => `  ${JSON.stringify(key)} in ${namespace}`)),
    );
    if (unerased.some(({ keyCount, keys }) => keyCount > keys.length))
      yield 'More keys than those listed may hold old data. Each node lists only the first few, and only those that you may read.';
  }
  yield '"meridian erase" does not cover backups, exports, logs, disks of nodes that have left the cluster, or free blocks of the file system.';
  yield 'Live keys can still contain the names of removed fields, short hashes of replaced fields, and earlier counter totals.';
  // The time until which the stored results of transactions and idempotent writes are kept.
  const answersUntilMs = Math.max(0, ...statuses.map((status) => status.answersUntilMs ?? 0));
  if (answersUntilMs > 0)
    yield `Strong namespaces keep the results of recent transactions and idempotent writes, which can contain deleted values. To erase those too, run "meridian erase" again after ${new Date(answersUntilMs).toISOString()}.`;
  // A store without files of its own is in PostgreSQL, whose files the node cannot rewrite.
  if (statuses.some(({ hasOwnFiles }) => !hasOwnFiles)) {
    yield "PostgreSQL keeps removed rows in its tables, statistics and write-ahead log. To erase them, run the SQL below in each store's database as a superuser, while no long transaction is open. Put the store's schema in the first line. The SQL locks the store while it rewrites the tables.";
    yield* POSTGRES_STATEMENTS.map((statement) => `  ${statement}`);
    yield 'These statements do not erase database backups and standbys, or WAL that is retained by an archive, a replication slot or wal_keep_size. A cache keeps the rows until its TTL ends.';
  }
  if (dropped.length > 0) yield `Dropped namespaces keep their data while they can be restored: ${dropped.join(', ')}.`;
  const restores = new Set(unerased.flatMap((one) => one.restores));
  if (restores.size > 0)
    yield `Unfinished restores keep what they have copied from a backup: ${[...restores].join(', ')}.`;
}
