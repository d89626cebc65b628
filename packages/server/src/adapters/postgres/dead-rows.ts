// Lists a PostgreSQL store's dead (deleted or expired) rows for garbage collection, using the index table `dead_rows`.
// An *entry* of that table has a key, the sequence of its row, and the time from which the row is dead (`deadFromMs`).
// To save work, a write need not update the entry. If a key that expires at 10:00 is renewed until 11:00, its entry is
// *stale*: it still says 10:00. The entry is corrected once it is *due*, after 10:00.
// Entries are listed in pages, by `deadFromMs` and then by sequence. A page cursor holds these two numbers.

import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import { type DeadRowPosition, encodeDeadRowCursor, parseDeadRowCursor } from '../../ports/dead-place.ts';
import type { DeadRowCursor, DeadRowPage, PageLimits, StoredRow } from '../../ports/store.ts';
import { BackgroundSteps } from '../background-steps.ts';
import { bigintArray, byteaArray } from './binary-array.ts';
import { type DeadIndexStatements, TTL_ENTRY_OFFSET } from './dead-statements.ts';
import { type BoundStatement, bind } from './pipeline.ts';
import { type PostgresReads, pageLimitParameters } from './reads.ts';
import { type Cells, keyBytes } from './rows.ts';

const FIRST_POSITION: DeadRowPosition = { deadFromMs: 0, sequence: 0 as Sequence };
const LAST_KEY = '\u{10ffff}' as RecordKey;
/**
 * If the clock jumps back by more than this, all due entries are checked for staleness again. A smaller jump is
 * harmless, because a write always updates an entry that will be due within this time.
 */
const CLOCK_JUMP_MS = 60_000;
/** The limits for one step of the background scan. */
const STEP_LIMITS = { rowsMax: 1_000, bytesMax: 1024 * 1024 };

/**
 * One result row of the `page` statement. `indexedSequence` and `deadFromMs` come from the entry. `sequence` and
 * `record` come from the key's current row, and are null if there is none. The entry is stale if the two sequences
 * differ. `entriesBeforeByteLimit` is how many entries the page would have had without its byte limit.
 */
type PageCells = readonly [
  key: Buffer,
  indexedSequence: Sequence,
  sequence: Sequence | null,
  record: Uint8Array | null,
  deadFromMs: number,
  entriesBeforeByteLimit: number,
];

/**
 * Returns the statements that record which of these rows are dead or will expire. There are none if all rows have values
 * without a TTL. `addFound` is for rows that were read, `put` for rows that the same transaction writes.
 */
export function buildDeadIndexUpdates(
  statements: DeadIndexStatements,
  statementName: 'put' | 'addFound',
  rows: readonly StoredRow[],
): readonly BoundStatement[] {
  const keys: Buffer[] = [];
  const times: number[] = [];
  const sequences: number[] = [];
  for (const { key, sequence, record } of rows) {
    // The time from which the row is dead. 0 means at once, and `undefined` means never.
    const from = collectableFromMs(record);
    if (from === undefined) continue;
    keys.push(keyBytes(key));
    const offset = from === 0 ? 0 : TTL_ENTRY_OFFSET;
    times.push(from - offset);
    sequences.push(sequence - offset);
  }
  if (keys.length === 0) return [];
  return [bind(statements[statementName], byteaArray(keys), bigintArray(times), bigintArray(sequences))];
}

/**
 * Tracks dead rows in a separate table, not in a column of the records, because an index on that column could only be
 * built while blocking all writes. In a database that is older than the table, a slow background scan of all records
 * backfills it (see `0003_dead_rows` in `migrations.ts`).
 */
export class DeadRowIndex {
  readonly #reads: PostgresReads;
  readonly #statements: DeadIndexStatements;
  readonly #backfill = new BackgroundSteps(() => this.#backfillStep());
  /** Up to this time, each entry has the correct deletion or expiry time of its key's current row. */
  #correctedToMs = 0;
  #runningCorrection: Promise<void> | undefined;

  constructor(reads: PostgresReads, statements: DeadIndexStatements) {
    this.#reads = reads;
    this.#statements = statements;
  }

  /** Returns a page of the rows that are dead at `atMs`. An `atMs` of 0 leaves out all rows with a TTL. */
  async page(atMs: number, cursor: DeadRowCursor | undefined, limits: PageLimits): Promise<DeadRowPage> {
    if (cursor === undefined) this.#backfill.start();
    // Correct all due entries first. The entry of a value whose TTL was renewed still has the old expiry time, which
    // may be before `cursor`.
    while (this.#correctedToMs < atMs) {
      this.#runningCorrection ??= this.#correctUpTo(atMs).finally(() => {
        this.#runningCorrection = undefined;
      });
      await this.#runningCorrection;
    }
    // If the clock has jumped back, entries before the previously corrected time can become stale again.
    if (atMs > 0 && atMs < this.#correctedToMs - CLOCK_JUMP_MS) this.#correctedToMs = 0;
    return this.#readPageAndCorrect(atMs, cursor, limits);
  }

  async #correctUpTo(atMs: number): Promise<void> {
    let cursor: DeadRowCursor | undefined = encodeDeadRowCursor({
      ...FIRST_POSITION,
      deadFromMs: Math.floor(this.#correctedToMs) + 1,
    });
    while (cursor !== undefined) cursor = (await this.#readPageAndCorrect(atMs, cursor, STEP_LIMITS)).next;
    this.#correctedToMs = atMs;
  }

  async #readPageAndCorrect(atMs: number, cursor: DeadRowCursor | undefined, limits: PageLimits): Promise<DeadRowPage> {
    const after = cursor === undefined ? FIRST_POSITION : parseDeadRowCursor(cursor);
    const [rows, bytes] = pageLimitParameters(limits);
    const values = [Math.floor(atMs), after.deadFromMs, after.sequence, rows, bytes];
    const pageRows = (await this.#reads.run(
      this.#statements.page,
      ...values,
    )) as readonly Cells[] as readonly PageCells[];
    await this.#correctStaleEntries(pageRows.filter(([, indexedSequence, sequence]) => indexedSequence !== sequence));
    const last = pageRows.at(-1);
    // This is the last page if neither the byte limit nor the row limit has cut it short. Cells: see `PageCells`.
    const isLast = !last || (pageRows.length === last[5] && pageRows.length < rows);
    return {
      rows: pageRows.flatMap((cells) => (cells[1] === cells[2] ? currentRowOfEntry(cells) : [])),
      next: isLast ? undefined : encodeDeadRowCursor({ deadFromMs: last[4], sequence: last[1] }),
    };
  }

  /**
   * Replaces stale entries with entries for the keys' current rows. Removes the entries of keys that
   * have no row, or a value without a TTL.
   */
  async #correctStaleEntries(stale: readonly PageCells[]): Promise<void> {
    if (stale.length === 0) return;
    await this.#addEntriesFor(stale.flatMap(currentRowOfEntry));
    const keys = byteaArray(stale.map(([key]) => key));
    await this.#reads.run(
      this.#statements.removeStale,
      keys,
      bigintArray(stale.map(([, indexedSequence]) => indexedSequence)),
    );
  }

  async #addEntriesFor(rows: readonly StoredRow[]): Promise<void> {
    for (const { statement, values } of buildDeadIndexUpdates(this.#statements, 'addFound', rows))
      await this.#reads.run(statement, ...values);
  }

  /**
   * One step of the backfill scan. Returns whether more steps are needed. Several nodes may run it concurrently: they
   * continue from the same position, and add the same entries.
   */
  async #backfillStep(): Promise<boolean> {
    // These statements read, advance and delete the scan's stored position. No position means that no scan is needed.
    const { readBackfillPosition, advanceBackfill, endBackfill } = this.#statements;
    const [row] = await this.#reads.run(readBackfillPosition);
    if (!row) return false;
    const [cursor] = row as readonly [Buffer];
    const from = `${cursor.toString('utf8')}\0` as RecordKey;
    const { rows, isComplete } = await this.#reads.scan(from, LAST_KEY, STEP_LIMITS);
    await this.#addEntriesFor(rows);
    const last = rows.at(-1);
    if (last) await this.#reads.run(advanceBackfill, keyBytes(last.key));
    if (isComplete) await this.#reads.run(endBackfill, last ? keyBytes(last.key) : cursor);
    return !isComplete;
  }

  /** Stops the backfill scan, and waits for its current step. */
  stop(): Promise<void> {
    return this.#backfill.stop();
  }
}

/** The current row of an entry's key, if any. */
function currentRowOfEntry([key, , sequence, record]: PageCells): readonly StoredRow[] {
  return sequence === null || record === null ? [] : [{ key: key.toString('utf8') as RecordKey, sequence, record }];
}
