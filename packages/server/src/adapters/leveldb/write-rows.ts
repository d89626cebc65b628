import { deadFromMs } from '@meridian/core/wire/stored-record';
import type { Batch } from './batch.ts';
import type { Database } from './database.ts';
import type { PendingRow, PendingRows } from './pending-rows.ts';
import type { Head } from './stored-form.ts';

const BATCH = { rows: 4_096, bytes: 4 * 1024 * 1024 };
/** Rows that are encoded before requests are served again: some 1 ms of the event loop. */
const ROWS_AT_ONCE = 128;

/**
 * Whether the disk has room for so many bytes. LevelDB must not meet a full one: it takes nothing more then until it is opened anew.
 * `makesRoom`: they are removals.
 */
export type RoomCheck = (bytes: number, makesRoom?: boolean) => boolean;

/** What a row takes beside its record until LevelDB has sorted it into its files: its keys, its index row, and copies of all. */
const BYTES_PER_ROW = 512;

/** What LevelDB may write for these rows. Their bytes go to its own log and to a first file. */
export function bytesToWrite(rows: number, bytes: number): number {
  return 2 * bytes + rows * BYTES_PER_ROW;
}

export type LogMark = Pick<Head, 'logNumber' | 'logSalt' | 'logBytes'>;

/** Writes rows in batches, and lets requests be served in between. */
export class RowWriter {
  readonly #database: Database;
  readonly #hasRoomFor: RoomCheck;
  readonly #rowsWaiting: () => number;
  #batch: Batch;
  #restAfter = ROWS_AT_ONCE;

  /** `rowsWaiting`: how many rows come next. If they are many, requests have to wait longer for this. */
  constructor(database: Database, hasRoomFor: RoomCheck, rowsWaiting = () => 0) {
    this.#database = database;
    this.#hasRoomFor = hasRoomFor;
    this.#rowsWaiting = rowsWaiting;
    this.#batch = database.batch();
  }

  /** The one that is written next. */
  get batch(): Batch {
    return this.#batch;
  }

  /** Returns whether a batch was written. @throws NoRoomForRows, or what LevelDB failed with */
  async add(row: PendingRow): Promise<boolean> {
    this.#batch.change(row);
    if (--this.#restAfter === 0) {
      await new Promise(setImmediate);
      this.#restAfter = Math.max(ROWS_AT_ONCE, this.#rowsWaiting() >>> 6);
    }
    const isFull = this.#batch.rows >= BATCH.rows || this.#batch.bytes >= BATCH.bytes;
    if (isFull) await this.write();
    return isFull;
  }

  async write(): Promise<void> {
    const { rows, bytes: recordBytes } = this.#batch;
    const bytes = bytesToWrite(rows, recordBytes);
    if (!this.#hasRoomFor(bytes, recordBytes === 0)) throw new NoRoomForRows(bytes);
    await this.#batch.write();
    this.#batch = this.#database.batch();
  }

  /** Forgets what was not written. */
  close(): Promise<void> {
    return this.#batch.drop();
  }
}

/**
 * Writes the rows, and then the state, which says that all are there. `mayHaveSome`: LevelDB may have taken some of them already, before a
 * crash or a failure.
 * @throws NoRoomForRows, or what LevelDB failed with
 */
export async function writeRows(
  database: Database,
  rows: PendingRows,
  log: LogMark,
  hasRoomFor: RoomCheck,
  mayHaveSome: boolean,
  rowsWaiting?: () => number,
): Promise<void> {
  const writer = new RowWriter(database, hasRoomFor, rowsWaiting);
  try {
    for (const row of rows.all()) await writer.add(mayHaveSome ? asItIsNow(database, row) : row);
    writer.batch.changeState(rows.before, rows.after, log);
    await writer.write();
    await database.settle();
  } finally {
    await writer.close();
  }
}

/** The row with what it replaces in LevelDB at the moment. */
function asItIsNow(database: Database, row: PendingRow): PendingRow {
  const held = database.read(row.key);
  return { ...row, replaces: held?.sequence ?? 0, replacesDeadFromMs: held && deadFromMs(held.record) } as PendingRow;
}

export class NoRoomForRows extends Error {
  override readonly name = 'NoRoomForRows';
  readonly code = 'ENOSPC';

  constructor(bytes: number) {
    super(`the disk has too little room for the next ${bytes} bytes`);
  }
}
