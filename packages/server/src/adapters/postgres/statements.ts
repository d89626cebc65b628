// The SQL statements that read and write a store in PostgreSQL. They use these tables:
// - `store`: a single row, which each write transaction locks.
// - `records`: each key's record, and the sequence number of its last write.
// - `turns`: one row per recent write transaction, with its number (`version`), its unique name (`writer`), and the
//   store's state after it. The newest row is the current state.
// - `notes`: the store's metadata entries, under the tag that `turns.notes_tag` refers to.
// `records` and `notes` also have one row each for the marker (`shared-store/records-marker.ts`).
// The optional third argument of `namedStatement` lists a parser per result column. Further columns stay text.

import { deadIndexStatementsFor } from './dead-statements.ts';
import { asText, decodeBytea } from './rows.ts';
import { namedStatement, type Statement } from './statement.ts';

/**
 * The isolation level is set here because the operator may have changed the default. The rows must be read as they are once the
 * lock is held, not as they were when the transaction began. See `ensureReadCommitted` for engines that substitute another level.
 */
export const BEGIN: Statement = { name: 'begin', text: 'BEGIN ISOLATION LEVEL READ COMMITTED' };
/**
 * Sets two settings for one transaction. It follows `BEGIN` in every write transaction, because they can change during
 * a session, and a connection pooler may have given the session to another client:
 * - `synchronous_commit`: `off` becomes `on`, or a crash would lose acknowledged writes. Other values are kept: they
 *   choose which standbys must have a commit, and with each of them the server waits for its own disk.
 * - `client_min_messages`: a cancelled wait for standbys is reported only as a warning, which this node must receive.
 * The statement also returns three server settings that protect commits from crashes and corruption, and that no
 * session can change. The last cell says whether Citus, the sharding extension, is loaded.
 */
export const SAFEGUARDS: Statement = {
  name: 'safeguards',
  text: `SELECT set_config('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'off' THEN 'on'
      ELSE current_setting('synchronous_commit') END, true),
    set_config('client_min_messages', 'warning', true),
    current_setting('fsync', true), current_setting('full_page_writes', true), current_setting('data_checksums', true),
    current_setting('citus.version', true)`,
};
/**
 * Returns a row on Neon and Amazon Aurora. They store committed changes outside the server, which
 * therefore runs with `fsync` or `full_page_writes` off.
 */
export const DETECT_EXTERNAL_STORAGE: Statement = {
  name: 'stores_elsewhere',
  text: `SELECT 1 WHERE current_setting('neon.timeline_id', true) <> ''
    OR EXISTS (SELECT FROM pg_catalog.pg_proc WHERE proname = 'aurora_version')`,
};
export const COMMIT: Statement = { name: 'commit', text: 'COMMIT' };
export const ROLLBACK: Statement = { name: 'rollback', text: 'ROLLBACK' };

const MARKER_TAG = 'records-marker';
/**
 * The key of the marker's row in `records`: the byte 0xff, a NUL and "marker". No UTF-8 text begins with that byte, so
 * no release scans the row. Nor does any list it as a change, because its sequence is 0. The NUL is for operators'
 * queries, which decode the rest of each key as text.
 */
const MARKER_KEY = "decode('ff006d61726b6572', 'hex')";

export type Statements = Readonly<ReturnType<typeof statementsFor>>;

/** `schema` must be a plain identifier: it is not escaped. */
export function statementsFor(schema: string) {
  return {
    // For Citus only: keeps the shard from moving to another worker during the transaction, which would leave the row
    // lock behind on the old worker. A move waits only for the shard's metadata lock. Writes take that lock
    // (`CitusBeginModifyScan` in the Citus source) and `SELECT FOR UPDATE` does not, so this is a DELETE of no rows.
    pinCitusShard: namedStatement('pin', `DELETE FROM "${schema}".store WHERE one = 0`),
    // `one` is the key of the table's only row, and is always 1.
    lock: namedStatement('lock', `SELECT one FROM "${schema}".store WHERE one = 1 FOR UPDATE`),
    // Reads the current state. $1: the tag of the caller's cached metadata entries, which are omitted if current.
    // $2: a transaction number, whose name is returned too, so that the caller can detect lost commits.
    // Reads from the upper end of the index, so it never scans deleted rows that cannot be vacuumed yet.
    readState: namedStatement(
      'read_state',
      `SELECT id, sequence, version, writer, (SELECT writer FROM "${schema}".turns WHERE version = $2), positions, notes_tag,
        CASE WHEN notes_tag = $1 THEN NULL ELSE (SELECT notes FROM "${schema}".notes WHERE tag = notes_tag) END,
        (SELECT notes FROM "${schema}".notes WHERE tag = '${MARKER_TAG}'),
        (SELECT encode(record, 'escape') FROM "${schema}".records WHERE key = ${MARKER_KEY})
        FROM "${schema}".turns ORDER BY version DESC LIMIT 1`,
      [asText, Number, Number],
    ),
    // These read the rows of the keys in $1. The `UnlessCached` variants omit the records that the node has cached,
    // which it describes from parameter $2 or $3 on. The `WithState` variants also read the store's id and latest
    // transaction, and take $2 as `readState` does.
    rows: rowsStatement('rows', schema, 'record'),
    rowsUnlessCached: rowsStatement('rows_unless_kept', schema, recordUnlessCached(schema, 2)),
    rowsWithState: viewStatement('view', schema, 'records.record'),
    rowsWithStateUnlessCached: viewStatement('view_unless_kept', schema, recordUnlessCached(schema, 3)),
    put: namedStatement(
      'put',
      `INSERT INTO "${schema}".records (key, sequence, record)
        SELECT * FROM unnest($1::bytea[], $2::bigint[], $3::bytea[])
        ON CONFLICT (key) DO UPDATE SET sequence = excluded.sequence, record = excluded.record`,
    ),
    remove: namedStatement('remove', `DELETE FROM "${schema}".records WHERE key = ANY($1::bytea[])`),
    highestRowSequence: namedStatement(
      'highest_sequence',
      `SELECT coalesce(max(sequence), 0) FROM "${schema}".records`,
      [Number],
    ),
    markState: namedStatement(
      'mark_state',
      `INSERT INTO "${schema}".notes (tag, notes) VALUES ('${MARKER_TAG}', $1)
        ON CONFLICT (tag) DO UPDATE SET notes = excluded.notes`,
    ),
    markRecords: namedStatement(
      'mark_records',
      `INSERT INTO "${schema}".records (key, sequence, record) VALUES (${MARKER_KEY}, 0, decode($1, 'escape'))
        ON CONFLICT (key) DO UPDATE SET record = excluded.record`,
    ),
    saveTransaction: namedStatement(
      'save_turn',
      `INSERT INTO "${schema}".turns (version, writer, id, sequence, positions, notes_tag) VALUES ($1, $2, $3, $4, $5, $6)`,
    ),
    deleteTransactions: namedStatement(
      'forget_turns',
      `DELETE FROM "${schema}".turns WHERE version > $1 AND version <= $2`,
    ),
    findTransaction: namedStatement('find_turn', `SELECT writer FROM "${schema}".turns WHERE version = $1`),
    saveMetadata: namedStatement('save_notes', `INSERT INTO "${schema}".notes (tag, notes) VALUES ($1, $2)`),
    deleteMetadata: namedStatement('forget_notes', `DELETE FROM "${schema}".notes WHERE tag = $1`),
    readName: namedStatement('read_name', `SELECT name FROM "${schema}".store WHERE one = 1`),
    createStore: namedStatement(
      'make_store',
      `INSERT INTO "${schema}".store (one, name) VALUES (1, $1) ON CONFLICT (one) DO NOTHING`,
    ),
    // Inserts the initial state. If only `turns` has lost its rows, records already exist. The state then starts at
    // their highest sequence, because sequences must not be reused.
    createTransaction: namedStatement(
      'make_turn',
      `INSERT INTO "${schema}".turns (version, writer, id, sequence, positions, notes_tag)
        VALUES (0, '', $1, (SELECT coalesce(max(sequence), 0) FROM "${schema}".records), '[]', '')
        ON CONFLICT (version) DO NOTHING`,
    ),
    scan: namedStatement('scan', scanSql(schema, 'key'), [decodeBytea, Number, decodeBytea, Number]),
    scanBack: namedStatement('scan_back', scanSql(schema, 'key DESC'), [decodeBytea, Number, decodeBytea, Number]),
    changes: namedStatement('changes', changesSql(schema), [Number, decodeBytea, Number, decodeBytea, Number]),
    // For the index of deleted and expiring ("dead") rows, which garbage collection reads.
    deadIndex: deadIndexStatementsFor(schema),
  };
}

function rowsStatement(name: string, schema: string, record: string): Statement {
  const text = `SELECT key, sequence, ${record} FROM "${schema}".records WHERE key = ANY($1::bytea[])`;
  return namedStatement(name, text, [decodeBytea, Number, decodeBytea]);
}

/** Selects rows together with the state that they belong to. If no row matches, it returns only the state. */
function viewStatement(name: string, schema: string, record: string): Statement {
  return namedStatement(
    name,
    `SELECT last.id, last.version, last.writer, (SELECT writer FROM "${schema}".turns WHERE version = $2),
        records.key, records.sequence, ${record}
        FROM (SELECT id, version, writer FROM "${schema}".turns ORDER BY version DESC LIMIT 1) AS last
        LEFT JOIN "${schema}".records ON records.key = ANY($1::bytea[])`,
    [asText, Number, asText, asText, decodeBytea, Number, decodeBytea],
  );
}

/**
 * Selects a row's record, or NULL if the node's cached copy is current (see `LargeRowCache`). The server then does not
 * even read the record. Say the node cached a row with sequence 40 when transaction 7 was the latest: that transaction
 * is the copy's *witness*. The copy is current if the row still has sequence 40, and `turns` still has that
 * transaction 7. The sequence alone proves nothing, because a database that has lost commits reuses sequences.
 * Three SQL parameters, numbered from `first`, have one element per copy: its sequence, its witness's version, and its
 * witness's store id and name, joined by a space.
 */
function recordUnlessCached(schema: string, first: number): string {
  return `CASE WHEN records.sequence = ANY(ARRAY(
      SELECT kept.sequence
      FROM unnest($${first}::bigint[], $${first + 1}::bigint[], $${first + 2}::text[]) AS kept (sequence, version, witness)
      WHERE kept.witness = (SELECT turns.id || ' ' || turns.writer FROM "${schema}".turns WHERE turns.version = kept.version)
    )) THEN NULL ELSE records.record END`;
}

/**
 * Cuts the result of the query `rows` to a page of at most $2 rows and about $3 bytes, but at least one row. PostgreSQL
 * can compute the sizes without reading the long values. Each row also has `found`, the number of rows before the cut.
 */
function pageSql(rows: string, order: string): string {
  return `SELECT key, sequence, record, found FROM (
      SELECT key, sequence, record, count(*) OVER () AS found, row_number() OVER (ORDER BY ${order}) AS place,
        coalesce(sum(octet_length(key) + octet_length(record))
          OVER (ORDER BY ${order} ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING), 0) AS bytes_before
      FROM (${rows}) AS candidates
    ) AS measured WHERE place = 1 OR (place <= $2 AND bytes_before < $3)`;
}

/** $1: from; $2: row limit; $3: byte limit; $4: $2 + 1; $5: to */
function scanSql(schema: string, order: 'key' | 'key DESC'): string {
  const rows = `SELECT key, sequence, record FROM "${schema}".records WHERE key >= $1 AND key < $5 ORDER BY ${order} LIMIT $4`;
  return `${pageSql(rows, order)} ORDER BY ${order}`;
}

/**
 * Selects the store's sequence, and a page of the rows written after the sequence $1. $2 to $4 are as in `scanSql`.
 * A single statement sees one snapshot, so the store's sequence matches the rows.
 */
function changesSql(schema: string): string {
  const rows = `SELECT key, sequence, record FROM "${schema}".records WHERE sequence > $1 ORDER BY sequence LIMIT $4`;
  return `SELECT head.sequence, page.key, page.sequence, page.record, page.found
    FROM (SELECT sequence FROM "${schema}".turns ORDER BY version DESC LIMIT 1) AS head
    LEFT JOIN (${pageSql(rows, 'sequence')}) AS page ON true ORDER BY page.sequence`;
}
