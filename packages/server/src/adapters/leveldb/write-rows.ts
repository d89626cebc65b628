// Flushes the store's memtable to LevelDB in batches. The memtable (`Memtable`) is Meridian's own: it holds the rows
// that were committed to the write-ahead log, but are not in LevelDB yet.

import type { RecordKey } from '@meridian/core/base/ids';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import type { Batch } from './batch.ts';
import type { Database } from './database.ts';
import { estimateFlushBytes } from './directory/disk-space.ts';
import type { Memtable, MemtableRow } from './memtable/memtable.ts';
import type { Head } from './stored-form.ts';

const BATCH = { rows: 16_384, bytes: 4 * 1024 * 1024 };
/** A flush *pauses* (yields to the event loop) after encoding at least this many rows, which takes about 1 ms. */
const ROWS_PER_PAUSE = 128;
/**
 * A flush must end before the next one is due, so it encodes `times` rows per newly committed row: if 100 rows were
 * committed since its last pause, it encodes 300 before the next. This rule asks for at most `rowsMax` rows.
 */
const FLUSH_PACE = { times: 3, rowsMax: 4_096 };

/**
 * Checks whether the disk has room for this many bytes. LevelDB must never hit a full disk, because it then rejects
 * writes until it is reopened. `freesSpace` means that the write consists only of removals.
 */
export type DiskSpaceCheck = (bytes: number, freesSpace?: boolean) => boolean;

/** Identifies the write-ahead log, and the last of its entries that a flush includes. */
export type LogCheckpoint = Pick<Head, 'logNumber' | 'logSalt' | 'logBytes'>;

/** The callbacks that a flush needs when the store serves requests at the same time. */
interface RunningStore {
  /** Returns how many rows are already waiting for the next flush. See `RowWriter`. */
  readonly rowsWaiting: () => number;
  /** Called before each row is written. */
  readonly onRow: (key: RecordKey) => void;
}

/** Writes rows in batches, and yields to the event loop in between so that requests are served. */
export class RowWriter {
  readonly #database: Database;
  readonly #hasRoomFor: DiskSpaceCheck;
  readonly #rowsWaiting: () => number;
  #batch: Batch;
  #rowsUntilPause = ROWS_PER_PAUSE;
  #rowsWaitingAtLastPause = 0;

  /**
   * `rowsWaiting` returns how many rows wait for the next flush. The more rows wait, the less often the writer
   * yields to the event loop, so that flushes keep up with commits.
   */
  constructor(database: Database, hasRoomFor: DiskSpaceCheck, rowsWaiting = () => 0) {
    this.#database = database;
    this.#hasRoomFor = hasRoomFor;
    this.#rowsWaiting = rowsWaiting;
    this.#batch = database.batch();
  }

  /** The batch that is being built, which `write` will write. */
  get batch(): Batch {
    return this.#batch;
  }

  /**
   * Adds a row to the batch, and writes the batch if it is full. Returns `false` if the caller can continue at once.
   * Otherwise it returns a promise to wait for, which says whether the batch was written.
   * @throws NoRoomForRows, or the error of LevelDB
   */
  add(row: MemtableRow): false | Promise<boolean> {
    this.#batch.applyRow(row);
    const isFull = this.#batch.rows >= BATCH.rows || this.#batch.bytes >= BATCH.bytes;
    return (--this.#rowsUntilPause === 0 || isFull) && this.#pause(isFull);
  }

  async #pause(isFull: boolean): Promise<boolean> {
    await (isFull ? this.write() : new Promise(setImmediate));
    const waiting = this.#rowsWaiting();
    const rowsToKeepPace = Math.min(FLUSH_PACE.rowsMax, FLUSH_PACE.times * (waiting - this.#rowsWaitingAtLastPause));
    this.#rowsWaitingAtLastPause = waiting;
    // A large backlog also spaces out the pauses: at least one row is encoded per 64 waiting rows.
    this.#rowsUntilPause = Math.max(ROWS_PER_PAUSE, waiting >>> 6, rowsToKeepPace);
    return isFull;
  }

  async write(): Promise<void> {
    const { rows, bytes: recordBytes } = this.#batch;
    const bytes = estimateFlushBytes(rows, recordBytes);
    if (!this.#hasRoomFor(bytes, recordBytes === 0)) throw new NoRoomForRows(bytes);
    await this.#batch.write();
    this.#batch = this.#database.batch();
  }

  /** Discards the rows that have not been written yet. */
  close(): Promise<void> {
    return this.#batch.discard();
  }
}

/**
 * Flushes a memtable to LevelDB. The metadata is written last, because it records that the flush is complete. Set
 * `mayBePartlyFlushed` if an earlier attempt, which crashed or failed, may have written some of the rows.
 * @throws NoRoomForRows, or the error of LevelDB
 */
export async function writeRows(
  database: Database,
  rows: Memtable,
  log: LogCheckpoint,
  hasRoomFor: DiskSpaceCheck,
  mayBePartlyFlushed: boolean,
  runningStore?: RunningStore,
): Promise<void> {
  // A retry must read the rows that the earlier attempt wrote. `database.read` bypasses LevelDB and reads the SSTable
  // files directly, so it misses rows that are still in LevelDB's own memtable. `flushToTables` moves them to SSTables.
  if (mayBePartlyFlushed && !database.isFlushedToTables) await database.flushToTables();
  const writer = new RowWriter(database, hasRoomFor, runningStore?.rowsWaiting);
  try {
    for (const row of rows.all()) {
      runningStore?.onRow(row.key);
      const waiting = writer.add(
        mayBePartlyFlushed ? await database.withoutBlocking(() => replacingStoredRow(database, row)) : row,
      );
      if (waiting) await waiting;
    }
    writer.batch.writeMetadataChanges(rows.stateBefore, rows.stateAfter, log);
    await writer.write();
    await database.flushToTables();
  } finally {
    await writer.close();
  }
}

/**
 * Prepares a row for a flush that may be a retry. Looks up the row that LevelDB currently holds for the key, and
 * returns `row` marked as replacing that old row, so that the old row's two index entries are deleted:
 * - `replacedSequence` locates its entry in the index by sequence. 0 means that there is no old row.
 * - `replacedRowDeadFromMs` locates its entry, if any, in the index of deleted and expiring rows by time.
 */
function replacingStoredRow(database: Database, row: MemtableRow): MemtableRow {
  const storedRow = database.read(row.key);
  return {
    ...row,
    replacedSequence: storedRow?.sequence ?? 0,
    replacedRowDeadFromMs: storedRow && collectableFromMs(storedRow.record),
  } as MemtableRow;
}

export class NoRoomForRows extends Error {
  override readonly name = 'NoRoomForRows';
  readonly code = 'ENOSPC';

  constructor(bytes: number) {
    super(`the disk has too little room for the next ${bytes} bytes of the store's data; free some space`);
  }
}
