// Builds the SQL statements with which `PostgresTransactions` writes one transaction: its records, its metadata
// entries, and the store's new *state* (its id, sequence and replication positions). Each transaction appends the state
// as a row to a table, the *transaction history*, with its own number (`version`) and unique name (`transaction`).

import type { Random } from '../../ports/random.ts';
import type { StoredRow } from '../../ports/store.ts';
import type { CommitChanges } from '../commit-batch.ts';
import { nextMarker } from '../shared-store/records-marker.ts';
import type { SharedState } from '../shared-store/shared-database.ts';
import { bigintArray, byteaArray } from './binary-array.ts';
import { buildDeadIndexUpdates } from './dead-rows.ts';
import { type BoundStatement, bind } from './pipeline.ts';
import { keyBytes } from './rows.ts';
import { encodeMetadataEntries, encodePositions, type ParsedStateRow } from './state-row.ts';
import type { Statements } from './statements.ts';

const METADATA_TAG_LENGTH = 12;
/**
 * Every 64th transaction deletes 64 old rows of the history. The statement has a lower bound too, so that the server
 * does not scan the rows that were deleted earlier.
 */
const TRANSACTIONS_PER_DELETE = 64;
/** CockroachDB rejects a message of more than 16 MiB. Half of that leaves room for the keys. */
const PUT_BYTES_MAX = 8 * 1024 * 1024;

export interface WrittenTransaction {
  /** The store's state before the transaction. */
  readonly before: ParsedStateRow;
  /** The store's state after the transaction. `notes` are its metadata entries. */
  readonly after: SharedState;
  readonly changes: CommitChanges;
  /** How many recent transactions keep their row in the database's transaction history. */
  readonly transactionsKept: number;
}

/**
 * Returns the statements that write a transaction, in groups. Each group is sent as one pipeline, in one round trip.
 * The server's timeouts do not apply between the statements of a pipeline, so a client that froze while sending a later
 * statement would keep its locks. A large statement therefore always starts a group.
 */
export function buildWriteStatements(
  statements: Statements,
  random: Random,
  written: WrittenTransaction,
): readonly BoundStatement[][] {
  const { before, after, changes, transactionsKept } = written;
  const { rows, removed } = changes;
  const { id, version, transaction, sequence, positions, notes } = after;
  const groups: BoundStatement[][] = [];
  // `deadIndex` is the table in which garbage collection finds deleted and expiring rows. It changes with the records.
  if (removed.length > 0) {
    const keys = byteaArray(removed.map(({ key }) => keyBytes(key)));
    groups.push([bind(statements.remove, keys)], [bind(statements.deadIndex.remove, keys)]);
  }
  // All metadata entries are stored in one row, which the state refers to by a random tag. If any entry has changed,
  // the row is replaced with one that has a new tag.
  let { metadataTag } = before;
  if (notes !== before.state.notes) {
    metadataTag = random.id(METADATA_TAG_LENGTH);
    const saveMetadata = bind(statements.saveMetadata, metadataTag, encodeMetadataEntries(notes));
    groups.push([saveMetadata, bind(statements.deleteMetadata, before.metadataTag)]);
  }
  // Add the written rows that are deleted or have a TTL to `deadIndex`.
  const deadIndexUpdates = buildDeadIndexUpdates(statements.deadIndex, 'put', rows);
  if (deadIndexUpdates.length > 0) groups.push([...deadIndexUpdates]);
  const puts = splitIntoChunks(rows).map((chunk) => [bindPutRecords(statements, chunk)]);
  const lastGroup = puts.pop() ?? [];
  const marker = nextMarker(before.markers, after, changes);
  if (marker !== undefined) lastGroup.push(bind(statements.markState, marker), bind(statements.markRecords, marker));
  // A restored table may have deleted or expiring rows that `deadIndex` no longer lists.
  if (before.state.markersDiffer) lastGroup.push(bind(statements.deadIndex.restartBackfill));
  const positionsText = encodePositions(positions);
  lastGroup.push(bind(statements.saveTransaction, version, transaction, id, sequence, positionsText, metadataTag));
  if (version % TRANSACTIONS_PER_DELETE === 0) {
    const upTo = version - transactionsKept;
    lastGroup.push(bind(statements.deleteTransactions, upTo - TRANSACTIONS_PER_DELETE, upTo));
  }
  return [...groups, ...puts, lastGroup];
}

function bindPutRecords(statements: Statements, rows: readonly StoredRow[]): BoundStatement {
  const keys = byteaArray(rows.map(({ key }) => keyBytes(key)));
  const sequences = bigintArray(rows.map((row) => row.sequence));
  return bind(statements.put, keys, sequences, byteaArray(rows.map(({ record }) => record)));
}

/** Splits rows into chunks with at most `PUT_BYTES_MAX` bytes of records each, unless a chunk has only one record. */
function splitIntoChunks(rows: readonly StoredRow[]): readonly StoredRow[][] {
  const chunks: StoredRow[][] = [];
  let bytes = 0;
  for (const row of rows) {
    const chunk = chunks.at(-1);
    bytes += row.record.length;
    if (chunk && bytes <= PUT_BYTES_MAX) chunk.push(row);
    else {
      chunks.push([row]);
      bytes = row.record.length;
    }
  }
  return chunks;
}
