// SQL statements for `dead_rows`, the index table in which garbage collection finds deleted and expiring ("dead") rows.
// An entry has a key, its row's sequence, and the row's deletion or expiry time (`dead_from`). The entry is *due* once
// that time has passed, and *stale* if its key has since been rewritten or removed.
// The *backfill* is a background scan of all records that adds missing entries. Its position is in `dead_walk.place`.

import { decodeBytea } from './rows.ts';
import { namedStatement } from './statement.ts';

/**
 * A backfill position below all keys. Release 0.2.0 cannot see the entries of rows with a TTL (see `TTL_ENTRY_OFFSET`).
 * After a rollback to that release, this position makes its nodes scan all records, and add entries that they can see.
 * Nodes of this release ignore the position.
 */
const LEGACY_SCAN_POSITION = '\\x00';

/**
 * An offset larger than all times and sequences. Subtracting it makes them negative, which hides an entry from release
 * 0.2.0. Negating them instead would reverse their order, and make inserts into the index slow.
 */
export const TTL_ENTRY_OFFSET = 2 ** 53;

export type DeadIndexStatements = Readonly<ReturnType<typeof deadIndexStatementsFor>>;

/**
 * There are two kinds of entry:
 * - The entry of a deleted row that can be removed at once has the time 0, and the row's sequence.
 * - A TTL entry is updated lazily. If a TTL is renewed from 10:00 to 11:00, it says 10:00 until it is due, and is
 *   corrected then. Updating it with each renewal would cost the database half as much as the write itself.
 * Release 0.2.0 may share the table. It updates entries with each write, and deletes a stale due entry instead of
 * correcting it. It ignores negative numbers, so `TTL_ENTRY_OFFSET` is subtracted from a TTL entry's time and sequence.
 */
export function deadIndexStatementsFor(schema: string) {
  const table = `"${schema}".dead_rows`;
  const insert = `INSERT INTO ${table} AS dead (key, dead_from, sequence)`;
  const given = 'SELECT * FROM unnest($1::bytea[], $2::bigint[], $3::bigint[]) AS given (key, dead_from, sequence)';
  const update = 'ON CONFLICT (key) DO UPDATE SET dead_from = excluded.dead_from, sequence = excluded.sequence';
  return {
    // Writes the entries of new rows, but keeps an existing TTL entry whose time is not later than the new one. It does
    // update an entry that is due within a minute, because `DeadRowIndex` (`dead-rows.ts`) may be correcting that.
    // `OFFSET 0` forces a lookup per key: a join plan, made while the table was small, could scan the whole table.
    // Without `WITH`, Citus fails on `now()`. The alias `noted` is the existing entry.
    put: namedStatement(
      'dead_put',
      `WITH wanted AS MATERIALIZED (${given} WHERE given.dead_from >= 0
        OR NOT EXISTS (SELECT 1 FROM ${table} AS noted WHERE noted.key = given.key AND noted.dead_from
        BETWEEN (SELECT 1000 * extract(epoch FROM now() + interval '1 minute')::bigint - ${TTL_ENTRY_OFFSET}) AND given.dead_from OFFSET 0))
        ${insert} SELECT * FROM wanted ${update}`,
    ),
    // Sets the backfill's position to `LEGACY_SCAN_POSITION`, unless a backfill is in progress. `dead_walk` has at most
    // one row, whose key `one` is always 1.
    requestLegacyScan: namedStatement(
      'dead_ask_older',
      `INSERT INTO "${schema}".dead_walk (one, place) VALUES (1, '${LEGACY_SCAN_POSITION}') ON CONFLICT (one) DO NOTHING`,
    ),
    remove: namedStatement('dead_remove', `DELETE FROM ${table} WHERE key = ANY($1::bytea[])`),
    page: namedStatement('dead_page', pageSql(schema), [decodeBytea, Number, Number, decodeBytea, Number, Number]),
    removeStale: namedStatement(
      'dead_remove_stale',
      `DELETE FROM ${table} AS dead USING unnest($1::bytea[], $2::bigint[]) AS stale (key, sequence)
        WHERE dead.key = stale.key AND ${entrySequenceSql('dead')} = stale.sequence`,
    ),
    // Adds entries for rows that were read. It keeps a newer entry, because a node may have written the key meanwhile.
    addFound: namedStatement(
      'dead_add_found',
      `${insert} ${given} ${update} WHERE ${entrySequenceSql('dead')} < ${entrySequenceSql('excluded')}`,
    ),
    // The next three read, advance and delete the backfill's position.
    readBackfillPosition: namedStatement(
      'dead_walk_place',
      `SELECT place FROM "${schema}".dead_walk WHERE one = 1 AND place <> '${LEGACY_SCAN_POSITION}'`,
      [decodeBytea],
    ),
    advanceBackfill: namedStatement(
      'dead_move_walk',
      `UPDATE "${schema}".dead_walk SET place = $1 WHERE one = 1 AND place < $1`,
    ),
    endBackfill: namedStatement('dead_end_walk', `DELETE FROM "${schema}".dead_walk WHERE one = 1 AND place = $1`),
  };
}

/**
 * Selects a page of due entries, each with its key's current row. The column `noted` is the entry's sequence. If the
 * row has a different sequence, or is missing, the entry is stale. `found` counts the entries before the byte limit is
 * applied. Here, `place` is an entry's number within the page.
 * $1: the time; $2, $3: time and sequence of the previous entry; $4: row limit; $5: byte limit.
 */
function pageSql(schema: string): string {
  return `SELECT key, noted, sequence, record, dead_from, found FROM (
      SELECT entries.key, noted, records.sequence, record, dead_from, count(*) OVER () AS found,
        row_number() OVER (ORDER BY dead_from, noted) AS place,
        coalesce(sum(octet_length(record)) OVER (ORDER BY dead_from, noted
          ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING), 0) AS bytes_before
      FROM (${entriesSql(schema, 0)} UNION ALL ${entriesSql(schema, TTL_ENTRY_OFFSET)} ORDER BY dead_from, noted LIMIT $4) AS entries
      LEFT JOIN "${schema}".records ON records.key = entries.key
    ) AS measured WHERE place = 1 OR bytes_before < $5 ORDER BY dead_from, noted`;
}

/** Selects the first entries of one kind, whose numbers are stored with `offset` subtracted. */
function entriesSql(schema: string, offset: number): string {
  return `(SELECT key, dead_from + ${offset} AS dead_from, sequence + ${offset} AS noted FROM "${schema}".dead_rows AS entry
    WHERE dead_from <= $1::bigint - ${offset} AND (dead_from, sequence) > ($2::bigint - ${offset}, $3::bigint - ${offset})
    ORDER BY entry.dead_from, entry.sequence LIMIT $4)`;
}

/** The sequence in an entry of either kind. The bit mask undoes the subtraction of `TTL_ENTRY_OFFSET`, if any. */
function entrySequenceSql(entry: string): string {
  return `(${entry}.sequence & ${TTL_ENTRY_OFFSET - 1})`;
}
