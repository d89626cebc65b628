// A node's cache of large PostgreSQL rows, which the database validates on every read instead of sending them again.

import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import type { StoredRow, TransactionRef } from '../../ports/store.ts';
import type { CommitChanges } from '../commit-batch.ts';
import { bigintArray, textArray } from './binary-array.ts';
import { type Cells, keyBytes, parseStoredRow } from './rows.ts';

/** The minimum size of a cached record. The database sends a smaller record about as fast as it validates a cached copy. */
export const LARGE_RECORD_BYTES = 16 * 1024;
/** The memory limit for all cached copies of one store. */
export const LARGE_ROWS_BYTES_MAX = 32 * 1024 * 1024;
/** Keeps a single record from evicting all others. */
const RECORD_BYTES_MAX = LARGE_ROWS_BYTES_MAX / 4;
/** An upper estimate of the memory that one copy takes beyond its key and record. */
const OVERHEAD_BYTES = 1024;

interface CachedCopy {
  readonly row: StoredRow;
  /**
   * The latest transaction after which the database is known to have had this row. It is identified by the store's
   * `id`, its number (`version`), and its unique name (`transaction`).
   */
  readonly witness: TransactionRef;
}

/** The cached copies for the keys of one SQL statement, with callbacks that update the cache from its result. */
export interface CachedRowLookup {
  /**
   * The trailing parameters for a statement that omits records whose cached copy is still valid.
   * `undefined` if there is no copy to validate.
   */
  readonly cacheParameters: readonly Buffer[] | undefined;
  /**
   * Parses the statement's rows, and fills in the omitted records from the cache. `latestTransaction` is the database's
   * latest at the time of the read.
   */
  readonly fillInCachedRecords: (
    latestTransaction: TransactionRef,
    resultRows: readonly Cells[],
  ) => Map<RecordKey, StoredRow>;
  /** Updates the cache with the changes of the statement's transaction. Call it once that has committed. */
  readonly onCommit: (committedTransaction: TransactionRef, changes: CommitChanges) => void;
}

/**
 * Cached copies of the large rows that this node has read or written. Every read still queries the database.
 * Say a row with sequence 40 was cached when transaction 7 was the latest. Transaction 7 is the copy's *witness*. The
 * database omits the record from its result if the row still has sequence 40, and the witness is still in the
 * database's table of recent transactions.
 * The sequence alone is not enough: after a failover that lost commits, sequence 40 may be reused for another record.
 * The witness is then missing, so the record is sent. A copy thus needs no invalidation: a stale one only takes memory.
 */
export class LargeRowCache {
  /** Least recently used first. */
  readonly #copies = new Map<RecordKey, CachedCopy>();
  #bytes = 0;
  /**
   * Counts the calls of `clear`, which is used when deleted data must be erased. A statement that began before such a
   * call must not put its rows back into the cache.
   */
  #clearCount = 0;

  lookUp(keys: readonly RecordKey[]): CachedRowLookup {
    const clearCountAtStart = this.#clearCount;
    const copies = this.#copies.size === 0 ? [] : keys.flatMap((key) => this.#copies.get(key) ?? []);
    return {
      cacheParameters: copies.length === 0 ? undefined : validationParameters(copies),
      fillInCachedRecords: (latestTransaction, resultRows) => {
        const rows = parseResultRows(resultRows, copies);
        if (clearCountAtStart !== this.#clearCount) return rows;
        for (const { row } of copies) if (!rows.has(row.key)) this.#evict(row.key);
        for (const row of rows.values()) this.#cacheIfLarge(row, latestTransaction);
        return rows;
      },
      onCommit: (committedTransaction, { rows, removed }) => {
        for (const { key } of removed) this.#evict(key);
        for (const row of rows) {
          if (clearCountAtStart === this.#clearCount) this.#cacheIfLarge(row, committedTransaction);
          else this.#evict(row.key);
        }
      },
    };
  }

  /** Drops the copies that differ from these rows of a scan. A copy would otherwise hide a corrupted row from its repair. */
  evictIfDifferent(rows: readonly StoredRow[]): void {
    if (this.#copies.size === 0) return;
    for (const { key, record } of rows) {
      const copy = this.#copies.get(key);
      if (copy && Buffer.compare(copy.row.record, record) !== 0) this.#evict(key);
    }
  }

  clear(): void {
    this.#copies.clear();
    this.#bytes = 0;
    this.#clearCount++;
  }

  #cacheIfLarge(row: StoredRow, { id, version, transaction }: TransactionRef): void {
    const previousCopy = this.#evict(row.key);
    if (row.record.length < LARGE_RECORD_BYTES || row.record.length > RECORD_BYTES_MAX) return;
    const keptRow = previousCopy?.row === row ? row : detachedCopyOf(row);
    this.#copies.set(keptRow.key, { row: keptRow, witness: { id, version, transaction } });
    this.#bytes += retainedBytes(keptRow);
    while (this.#bytes > LARGE_ROWS_BYTES_MAX) this.#evict(this.#copies.keys().next().value as RecordKey);
  }

  #evict(key: RecordKey): CachedCopy | undefined {
    const copy = this.#copies.size === 0 ? undefined : this.#copies.get(key);
    if (!copy) return undefined;
    this.#copies.delete(key);
    this.#bytes -= retainedBytes(copy.row);
    return copy;
  }
}

function validationParameters(copies: readonly CachedCopy[]): readonly Buffer[] {
  return [
    bigintArray(copies.map(({ row }) => row.sequence)),
    bigintArray(copies.map(({ witness }) => witness.version)),
    // A store's first transaction has no name, so the store's id is compared too.
    textArray(copies.map(({ witness }) => `${witness.id} ${witness.transaction}`)),
  ];
}

function parseResultRows(resultRows: readonly Cells[], copies: readonly CachedCopy[]): Map<RecordKey, StoredRow> {
  const rows = new Map<RecordKey, StoredRow>();
  for (const cells of resultRows) {
    // The cells are the key, the sequence, and the record, which is null if the database has omitted it.
    const row =
      cells[2] === null ? cachedRowFor(parseStoredRow(cells).key, cells[1] as Sequence, copies) : parseStoredRow(cells);
    rows.set(row.key, row);
  }
  return rows;
}

/** Returns the cached row for a record that the database has omitted, which confirms that the copy is valid. */
function cachedRowFor(key: RecordKey, sequence: Sequence, copies: readonly CachedCopy[]): StoredRow {
  const copy = copies.find(({ row }) => row.sequence === sequence && row.key === key);
  invariant(copy !== undefined, 'the database omits only records that this node has');
  return copy.row;
}

/**
 * Copies a row so that it retains no other memory. The original may refer to the row that it has replaced,
 * directly or through a `WeakMap`, and its key and record may be slices of a much larger request.
 */
function detachedCopyOf({ key, sequence, record }: StoredRow): StoredRow {
  const recordCopy = Buffer.allocUnsafeSlow(record.length);
  recordCopy.set(record);
  return { key: keyBytes(key).toString('utf8') as RecordKey, sequence, record: recordCopy };
}

function retainedBytes({ key, record }: StoredRow): number {
  return record.length + 2 * key.length + OVERHEAD_BYTES;
}
