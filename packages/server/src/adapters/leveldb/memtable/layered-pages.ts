// The embedded store's three paged reads: by key range, by sequence, and of *dead* (deleted or expired) rows. New
// commits are in the *active* memtable, older ones in the *frozen* memtable that is being flushed, and the rest in
// LevelDB. A *deleted* key still has a row, its tombstone. A *removed* key has none: a memtable shows the removal as a
// row without a `record`.

import { keyOrder, type RecordKey, type Sequence } from '@meridian/core/base/ids';
import {
  compareDeadRowPositions,
  type DeadRowEntry,
  type DeadRowPosition,
  encodeDeadRowCursor,
  parseDeadRowCursor,
} from '../../../ports/dead-place.ts';
import type {
  ChangesPage,
  DeadRowCursor,
  DeadRowPage,
  MayLeaveOut,
  PageLimits,
  RowPage,
  ScanLimits,
  StoredRow,
} from '../../../ports/store.ts';
import type { KeylessRow } from '../../commit-batch.ts';
import type { Database } from '../database.ts';
import { RowPageBuilder } from '../row-page.ts';
import type { Memtable, MemtableRow } from './memtable.ts';
import { overlaySorted } from './overlaid.ts';

const ROWS_AT_ONCE = 512;
/**
 * One page examines at most this many entries of the index of dead (deleted or expired) rows. That takes about 3 ms,
 * even if all of them are *stale*, which means that their keys have been written or removed since.
 */
const DEAD_ENTRIES_PER_PAGE_MAX = 2_048;
/** Without this minimum, a small page would need very many reads to skip stale entries. */
const DEAD_ENTRIES_READ_MIN = 64;

/** The methods of `LoggedDatabase` that `deadRows` needs. */
interface LoggedDatabaseMethods {
  /** Reads a key's current row, and keeps it in memory for the commit that is likely to follow. */
  readAhead(key: RecordKey): KeylessRow | undefined | Promise<KeylessRow | undefined>;
  /** Starts to flush the memtables before they are full, unless it has done so recently. */
  flushEarly(): void;
}

/**
 * Reads a page of rows by merging LevelDB with the frozen and the active memtable. For each key, the newest of these layers wins.
 * An instance is valid only for the memtables that it was created with: request one page from it, before any `await`.
 */
export class LayeredPageReader {
  /**
   * Returns LevelDB. It is called only when a page needs LevelDB, so that recent changes can be read from the memtables even while LevelDB
   * is closed.
   * @throws while LevelDB is closed
   */
  readonly #levelDb: () => Database;
  readonly #frozen: Memtable | undefined;
  readonly #active: Memtable;
  readonly #loggedDatabase: LoggedDatabaseMethods;

  constructor(
    levelDb: () => Database,
    frozen: Memtable | undefined,
    active: Memtable,
    loggedDatabase: LoggedDatabaseMethods,
  ) {
    this.#levelDb = levelDb;
    this.#frozen = frozen;
    this.#active = active;
    this.#loggedDatabase = loggedDatabase;
  }

  /**
   * Implements `Store.scan`. The memtables are read before the first `await`, so that they reflect the
   * same point in time as LevelDB's cursor. The page omits the rows for which `mayLeaveOut` returns true, but they
   * count toward `rowsMax`. The argument of `page.build` says whether the page reaches the end of the range.
   */
  async scan(from: RecordKey, to: RecordKey, limits: ScanLimits, mayLeaveOut?: MayLeaveOut): Promise<RowPage> {
    const { rowsMax, isReverse } = limits;
    const compare = keyOrder(isReverse);
    const fromLevelDb = this.#levelDb().scanRows(from, to, Math.min(rowsMax + 1, ROWS_AT_ONCE), isReverse);
    // Rows that `mayLeaveOut` omits add no bytes to the page, so the byte limit cannot bound the memtable rows needed.
    const bytesMax = mayLeaveOut ? Number.POSITIVE_INFINITY : limits.bytesMax;
    const fromMemtables = takePageOfRows(this.#memtableRowsBetween(from, to, isReverse), { rowsMax, bytesMax });
    const page = new RowPageBuilder(limits);
    /** Adds a row to the page, unless it is a removal. Returns `false` if the page was already full. */
    const take = ({ key, sequence, record }: MemtableRow | StoredRow): boolean => {
      if (!record) return true;
      if (page.isFull) return false;
      if (mayLeaveOut?.(key, record)) page.leaveOut(key);
      else page.add({ key, sequence, record });
      return true;
    };
    let next = 0;
    for await (const rows of fromLevelDb) {
      for (const row of rows) {
        let isReplaced = false;
        for (; next < fromMemtables.length && !isReplaced; next++) {
          const memtableRow = fromMemtables[next] as MemtableRow;
          const order = compare(memtableRow.key, row.key);
          if (order > 0) break;
          if (!take(memtableRow)) return page.build(false);
          isReplaced = order === 0;
        }
        if (!isReplaced && !take(row)) return page.build(false);
      }
    }
    for (; next < fromMemtables.length; next++) if (!take(fromMemtables[next] as MemtableRow)) return page.build(false);
    return page.build(true);
  }

  #memtableRowsBetween(from: RecordKey, to: RecordKey, isReverse?: boolean): Iterable<MemtableRow> {
    const active = this.#active.between(from, to, isReverse);
    if (!this.#frozen) return active;
    const compare = keyOrder(isReverse);
    const frozen = this.#frozen.between(from, to, isReverse);
    return overlaySorted(frozen, active, (upper, lower) => compare(upper.key, lower.key));
  }

  /**
   * Implements `Store.changes`: returns a page of the rows with a sequence above `after`, in sequence order. The
   * memtables are read and the cursors are opened before the first `await`, so they reflect the same point in time.
   */
  async changes(after: Sequence, limits: PageLimits): Promise<ChangesPage> {
    const page = new RowPageBuilder(limits);
    const upTo = this.#active.stateAfter.sequence;
    const [active, frozen] = [this.#active, this.#frozen];
    const { keyCount } = active;
    const fromMemtables: StoredRow[] = [];
    for (const rows of [frozen, active]) {
      for (const row of rows?.rowsAfter(after) ?? []) {
        if (fromMemtables.length > limits.rowsMax) break;
        if (rows === active || active.get(row.key) === undefined) fromMemtables.push(row as StoredRow);
      }
    }
    // LevelDB is needed only if the requested changes begin before the oldest memtable's first commit.
    if (after < (frozen ?? active).stateBefore.sequence) {
      // Skip LevelDB's row if a memtable had replaced it when this call began. The active memtable had `keyCount` keys
      // then. Keys that it has gained since are missing from `fromMemtables`, so their rows in LevelDB are kept.
      const isReplaced = (key: RecordKey) => active.isAmongFirstKeys(key, keyCount) || frozen?.get(key) !== undefined;
      for await (const rows of this.#levelDb().rowsAfter(after, isReplaced, limits.rowsMax + 1))
        if (!addAll(page, rows)) return endPartialChangesPage(page);
    }
    return addAll(page, fromMemtables) ? { ...page.build(true), upTo } : endPartialChangesPage(page);
  }

  /**
   * Returns a page of the rows that are deleted or expired at `atMs`, continuing after `cursor`. The result's `next` is
   * the cursor for the next page, or `undefined` after the last page.
   */
  async deadRows(
    atMs: number,
    cursor: DeadRowCursor | undefined,
    { rowsMax, bytesMax }: PageLimits,
  ): Promise<DeadRowPage> {
    const rows: StoredRow[] = [];
    let bytes = 0;
    let last: DeadRowPosition | undefined;
    const after = cursor === undefined ? undefined : parseDeadRowCursor(cursor);
    const { entries, end } = await this.#deadEntries(atMs, after, rowsMax);
    for (const [examined, entry] of entries.entries()) {
      const isFull = rows.length > 0 && (rows.length >= rowsMax || bytes >= bytesMax);
      if (last && (isFull || examined >= DEAD_ENTRIES_PER_PAGE_MAX)) {
        // An empty page means that all index entries examined were stale: their keys have since been changed or removed in a memtable. Only
        // a flush deletes such entries from LevelDB, and an idle store might not flush for a long time, so start one now.
        if (rows.length === 0) this.#loggedDatabase.flushEarly();
        return { rows, next: encodeDeadRowCursor(last) };
      }
      last = entry;
      const rowOrPromise = this.#loggedDatabase.readAhead(entry.key);
      const row = rowOrPromise instanceof Promise ? await rowOrPromise : rowOrPromise;
      if (row?.sequence !== entry.sequence) continue;
      rows.push({ key: entry.key, ...row });
      bytes += row.record.length;
    }
    return { rows, next: end && encodeDeadRowCursor(end) };
  }

  /**
   * Returns the index entries of dead (deleted or expired) rows for one page, and at least one more if
   * another page follows. Some entries may be stale, because their keys have been written or removed since.
   * If LevelDB's index was read only in part, `end` is the last entry read.
   */
  async #deadEntries(atMs: number, after: DeadRowPosition | undefined, rowsMax: number) {
    const fromLevelDb = this.#levelDb().scanDeadIndex(atMs, after, Math.max(rowsMax + 1, DEAD_ENTRIES_READ_MIN));
    const fromMemtables = [this.#active, this.#frozen].flatMap((rows) =>
      takePageOfEntries(rows?.deadEntries(atMs, after) ?? []),
    );
    const isCurrent = ({ key }: DeadRowEntry) =>
      this.#active.get(key) === undefined && this.#frozen?.get(key) === undefined;
    const levelDbEntries: DeadRowEntry[] = [];
    let currentEntryCount = 0;
    let end: DeadRowPosition | undefined;
    for await (const entries of fromLevelDb) {
      levelDbEntries.push(...entries);
      currentEntryCount += entries.filter(isCurrent).length;
      if (currentEntryCount <= rowsMax && levelDbEntries.length <= DEAD_ENTRIES_PER_PAGE_MAX) continue;
      end = levelDbEntries.at(-1);
      break;
    }
    const sortedEntries = [
      ...levelDbEntries,
      ...fromMemtables.filter((entry) => !end || compareDeadRowPositions(entry, end) <= 0),
    ].sort(compareDeadRowPositions);
    // During a flush, an entry can be both in LevelDB and in the frozen memtable, so drop duplicates.
    return {
      entries: sortedEntries.filter(
        (entry, at) => at === 0 || compareDeadRowPositions(entry, sortedEntries[at - 1] as DeadRowEntry) !== 0,
      ),
      end,
    };
  }
}

/** Takes the memtable rows that would fill a page by themselves, and one more. Removals take no room in a page. */
function takePageOfRows(rows: Iterable<MemtableRow>, limits: PageLimits): readonly MemtableRow[] {
  const takenRows: MemtableRow[] = [];
  const page = new RowPageBuilder(limits);
  for (const row of rows) {
    takenRows.push(row);
    if (!row.record) continue;
    if (page.isFull) break;
    page.add(row as StoredRow);
  }
  return takenRows;
}

/** Takes as many entries as one page may examine, and one more. */
function takePageOfEntries(entries: Iterable<DeadRowEntry>): readonly DeadRowEntry[] {
  const first: DeadRowEntry[] = [];
  for (const entry of entries) {
    first.push(entry);
    if (first.length > DEAD_ENTRIES_PER_PAGE_MAX) break;
  }
  return first;
}

/** Adds rows to the page until it is full. Returns whether all of them fitted. */
function addAll(page: RowPageBuilder, rows: readonly StoredRow[]): boolean {
  for (const row of rows) {
    if (page.isFull) return false;
    page.add(row);
  }
  return true;
}

/** Ends a full page of changes, which covers the sequences up to that of its last row. */
function endPartialChangesPage(page: RowPageBuilder): ChangesPage {
  const { rows, isComplete } = page.build(false);
  return { rows, isComplete, upTo: (rows.at(-1) as StoredRow).sequence };
}
