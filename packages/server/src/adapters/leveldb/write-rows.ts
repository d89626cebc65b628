import type { RecordKey } from '@meridian/core/ids';
import { deadFromMs } from '@meridian/core/wire/stored-record';
import type { Batch } from './batch.ts';
import type { Database } from './database.ts';
import { bytesToWrite } from './disk-space.ts';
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

export type LogMark = Pick<Head, 'logNumber' | 'logSalt' | 'logBytes'>;

/** A store that serves requests while its rows are written. */
interface RunningStore {
  /** See `RowWriter`. */
  readonly rowsWaiting: () => number;
  /** Called before each row is written. */
  readonly onRow: (key: RecordKey) => void;
}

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
  running?: RunningStore,
): Promise<void> {
  const writer = new RowWriter(database, hasRoomFor, running?.rowsWaiting);
  try {
    for (const row of rows.all()) {
      running?.onRow(row.key);
      await writer.add(mayHaveSome ? asItIsNow(database, row) : row);
    }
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
