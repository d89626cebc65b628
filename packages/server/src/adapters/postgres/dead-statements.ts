// SQL for the table `dead_rows`, an index that lets garbage collection find deleted and expired rows without a scan.
// An *entry* of the index has a key, the sequence of the key's row, and `dead_from`, the time from which the row can be
// removed. That time is 0 for a row that can be removed at once. An entry with any other time is a *TTL entry*.
//
// Updating an entry with each TTL renewal would cost half as much as the write itself. So if a TTL is renewed from
// 10:00 to 11:00, the entry keeps the old time and sequence: it is *stale*. At 10:00 the entry is *due*.
// `DeadRowIndex` (`dead-rows.ts`) then reads it, sees that the row has another sequence, and corrects the entry.
//
// The *backfill* is a background scan of all records that adds missing entries. Its position, a key, is the column
// `place` in the only row of the table `dead_walk`.

import { decodeBytea } from './rows.ts';
import { namedStatement } from './statement.ts';

/** Releases up to 0.11.0 store this position in `dead_walk`. It does not stand for a running backfill. */
const IDLE_POSITION = '\\x00';

/**
 * Part of the stored format: subtracted from the time and the sequence of a TTL entry, which makes both negative and
 * keeps their order. Entries of release 0.2.0 lack the offset, and are read too.
 */
export const TTL_ENTRY_OFFSET = 2 ** 53;

export type DeadIndexStatements = Readonly<ReturnType<typeof deadIndexStatementsFor>>;

export function deadIndexStatementsFor(schema: string) {
  const table = `"${schema}".dead_rows`;
  const insert = `INSERT INTO ${table} AS dead (key, dead_from, sequence)`;
  const given = 'SELECT * FROM unnest($1::bytea[], $2::bigint[], $3::bigint[]) AS given (key, dead_from, sequence)';
  const update = 'ON CONFLICT (key) DO UPDATE SET dead_from = excluded.dead_from, sequence = excluded.sequence';
  return {
    // Writes the `given` entries, for rows that are being written. It skips a TTL entry if the key's existing entry
    // (`noted`) may go stale instead. For that, the existing entry must be due no later than the new one, and at least
    // a minute from now, so that `DeadRowIndex` has yet to check it.
    // `OFFSET 0` forces a lookup per key: a join plan, made while the table was small, could scan the whole table.
    // `WITH` is needed for Citus, which otherwise fails on `now()`.
    put: namedStatement(
      'dead_put',
      `WITH wanted AS MATERIALIZED (${given} WHERE given.dead_from >= 0
        OR NOT EXISTS (SELECT 1 FROM ${table} AS noted WHERE noted.key = given.key AND noted.dead_from
        BETWEEN (SELECT 1000 * extract(epoch FROM now() + interval '1 minute')::bigint - ${TTL_ENTRY_OFFSET}) AND given.dead_from OFFSET 0))
        ${insert} SELECT * FROM wanted ${update}`,
    ),
    remove: namedStatement('dead_remove', `DELETE FROM ${table} WHERE key = ANY($1::bytea[])`),
    page: namedStatement('dead_page', pageSql(schema), [decodeBytea, Number, Number, decodeBytea, Number, Number]),
    removeStale: namedStatement(
      'dead_remove_stale',
      `DELETE FROM ${table} AS dead USING unnest($1::bytea[], $2::bigint[]) AS stale (key, sequence)
        WHERE dead.key = stale.key AND ${entrySequenceSql('dead')} = stale.sequence`,
    ),
    // Adds entries for rows found by a correction or the backfill. A newer entry, from a write since then, is kept.
    addFound: namedStatement(
      'dead_add_found',
      `${insert} ${given} ${update} WHERE ${entrySequenceSql('dead')} < ${entrySequenceSql('excluded')}`,
    ),
    readBackfillPosition: namedStatement(
      'dead_walk_place',
      `SELECT place FROM "${schema}".dead_walk WHERE one = 1 AND place <> '${IDLE_POSITION}'`,
      [decodeBytea],
    ),
    restartBackfill: namedStatement(
      'dead_restart_walk',
      `INSERT INTO "${schema}".dead_walk (one, place) VALUES (1, '') ON CONFLICT (one) DO UPDATE SET place = ''`,
    ),
    advanceBackfill: namedStatement(
      'dead_move_walk',
      `UPDATE "${schema}".dead_walk SET place = $1 WHERE one = 1 AND place < $1`,
    ),
    endBackfill: namedStatement('dead_end_walk', `DELETE FROM "${schema}".dead_walk WHERE one = 1 AND place = $1`),
  };
}

/**
 * Selects a page of due entries, each with its key's current row, if any. The aliases in this query:
 * - `noted`: the entry's sequence. The entry is stale unless this equals the row's `sequence`.
 * - `found`: how many entries the page would have without the byte limit.
 * - `place`: the entry's number within the page. The first entry is returned regardless of the byte limit.
 * $1: the current time; $2, $3: time and sequence of the previous page's last entry; $4: row limit; $5: byte limit.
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

/** Selects the next due entries, and adds back the `offset` that was subtracted from their stored numbers. */
function entriesSql(schema: string, offset: number): string {
  return `(SELECT key, dead_from + ${offset} AS dead_from, sequence + ${offset} AS noted FROM "${schema}".dead_rows AS entry
    WHERE dead_from <= $1::bigint - ${offset} AND (dead_from, sequence) > ($2::bigint - ${offset}, $3::bigint - ${offset})
    ORDER BY entry.dead_from, entry.sequence LIMIT $4)`;
}

/** An entry's real sequence. The bit mask undoes the subtraction of `TTL_ENTRY_OFFSET`, if any. */
function entrySequenceSql(entry: string): string {
  return `(${entry}.sequence & ${TTL_ENTRY_OFFSET - 1})`;
}
