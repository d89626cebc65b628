import { keyOrder, type RecordKey, type Sequence } from '@meridian/core/ids';
import type {
  ChangesPage,
  DeadPage,
  DeadPlace,
  MayLeaveOut,
  PageLimits,
  RowPage,
  ScanLimits,
  StoredRow,
} from '../../ports/store.ts';
import type { Row } from '../commit-batch.ts';
import { compareDeadOrder, type DeadEntry, type DeadOrder, deadPlaceOf, parseDeadPlace } from '../dead-place.ts';
import type { Database } from './database.ts';
import { overlaid } from './overlaid.ts';
import type { PendingRow, PendingRows } from './pending-rows.ts';
import { RowPageBuilder } from './row-page.ts';

const ROWS_AT_ONCE = 512;
/** Entries of dead rows that a page looks at: some 3 ms of the event loop, also if all of them are stale. */
const DEAD_ENTRIES_PER_PAGE_MAX = 2_048;

/** See `LoggedDatabase`. */
interface Logged {
  read(key: RecordKey): Row | undefined;
  drain(): Promise<void>;
}

/** Pages of rows as they are at one moment: those of LevelDB, with those of the log over them. Ask for a page at once, and only once. */
export class LayeredPages {
  /** @throws while LevelDB is closed. The latest changes can be read without it. */
  readonly #below: () => Database;
  readonly #leaving: PendingRows | undefined;
  readonly #active: PendingRows;
  readonly #logged: Logged;

  constructor(below: () => Database, leaving: PendingRows | undefined, active: PendingRows, logged: Logged) {
    this.#below = below;
    this.#leaving = leaving;
    this.#active = active;
    this.#logged = logged;
  }

  /** See `Store.scan`. What is pending is taken before the first wait, so that it fits to what LevelDB gives. */
  async scan(
    from: RecordKey,
    to: RecordKey,
    limits: ScanLimits,
    mayLeaveOut: MayLeaveOut = () => false,
  ): Promise<RowPage> {
    const { rowsMax, isReverse } = limits;
    const compare = keyOrder(isReverse);
    const below = this.#below().rows(from, to, Math.min(rowsMax + 1, ROWS_AT_ONCE), isReverse);
    const pending = upToFull(this.#pendingBetween(from, to, isReverse), limits);
    const page = new RowPageBuilder(limits);
    /** Returns whether the page had room for it. */
    const take = ({ key, sequence, record }: PendingRow | StoredRow): boolean => {
      if (!record) return true;
      if (page.isFull) return false;
      if (mayLeaveOut(key, record)) page.leaveOut(key);
      else page.add({ key, sequence, record });
      return true;
    };
    let next = 0;
    for await (const rows of below) {
      for (const row of rows) {
        let isReplaced = false;
        for (; next < pending.length && !isReplaced; next++) {
          const replacing = pending[next] as PendingRow;
          const order = compare(replacing.key, row.key);
          if (order > 0) break;
          if (!take(replacing)) return page.end(false);
          isReplaced = order === 0;
        }
        if (!isReplaced && !take(row)) return page.end(false);
      }
    }
    for (; next < pending.length; next++) if (!take(pending[next] as PendingRow)) return page.end(false);
    return page.end(true);
  }

  #pendingBetween(from: RecordKey, to: RecordKey, isReverse?: boolean): Iterable<PendingRow> {
    const active = this.#active.between(from, to, isReverse);
    if (!this.#leaving) return active;
    const compare = keyOrder(isReverse);
    const leaving = this.#leaving.between(from, to, isReverse);
    return overlaid(leaving, active, (upper, lower) => compare(upper.key, lower.key));
  }

  /** See `Store.changes`. One view, like that of `scan`. */
  async changes(after: Sequence, limits: PageLimits): Promise<ChangesPage> {
    const page = new RowPageBuilder(limits);
    const upTo = this.#active.after.sequence;
    const [active, leaving] = [this.#active, this.#leaving];
    const { taken } = active;
    const pending: StoredRow[] = [];
    for (const rows of [leaving, active]) {
      for (const row of rows?.rowsAfter(after) ?? []) {
        if (pending.length > limits.rowsMax) break;
        if (rows === active || active.get(row.key) === undefined) pending.push(row as StoredRow);
      }
    }
    if (after < (leaving ?? active).before.sequence) {
      const snapshot = this.#below().snapshot();
      try {
        const isReplaced = (key: RecordKey) => active.had(key, taken) || leaving?.get(key) !== undefined;
        for await (const rows of this.#below().rowsAfter(snapshot, after, isReplaced, limits.rowsMax + 1))
          if (!addAll(page, rows)) return pageUpTo(page);
      } finally {
        await snapshot.close();
      }
    }
    return addAll(page, pending) ? { ...page.end(true), upTo } : pageUpTo(page);
  }

  /** See `Store.deadRows`. */
  async deadRows(atMs: number, place: DeadPlace | undefined, { rowsMax, bytesMax }: PageLimits): Promise<DeadPage> {
    const rows: StoredRow[] = [];
    let bytes = 0;
    let last: DeadOrder | undefined;
    const entries = await this.#deadEntries(atMs, place === undefined ? undefined : parseDeadPlace(place));
    for (const [looked, entry] of entries.entries()) {
      const isFull = rows.length > 0 && (rows.length >= rowsMax || bytes >= bytesMax);
      if (last && (isFull || looked >= DEAD_ENTRIES_PER_PAGE_MAX)) {
        // The entries of removed rows stay until LevelDB takes the removals. On an idle store that could take long.
        if (rows.length === 0) void this.#logged.drain();
        return { rows, next: deadPlaceOf(last) };
      }
      last = entry;
      const row = this.#logged.read(entry.key);
      if (row?.sequence !== entry.sequence) continue;
      rows.push({ key: entry.key, ...row });
      bytes += row.record.length;
    }
    return { rows, next: undefined };
  }

  /** The first ones, one more than a page looks at. Some are stale: their keys have other rows. */
  async #deadEntries(atMs: number, after: DeadOrder | undefined): Promise<readonly DeadEntry[]> {
    const below = this.#below().dead(atMs, after);
    const pending = [this.#active, this.#leaving].map((rows) => firstOf(rows?.dead(atMs, after) ?? []));
    const found: DeadEntry[] = [];
    for await (const entries of below) {
      found.push(...entries);
      if (found.length > DEAD_ENTRIES_PER_PAGE_MAX) break;
    }
    const all = [...found, ...pending.flat()].sort(compareDeadOrder);
    return all
      .filter((entry, at) => at === 0 || compareDeadOrder(entry, all[at - 1] as DeadEntry) !== 0)
      .slice(0, DEAD_ENTRIES_PER_PAGE_MAX + 1);
  }
}

/** Rows for one page: up to one live row more than it can have. */
function upToFull(rows: Iterable<PendingRow>, { rowsMax }: PageLimits): readonly PendingRow[] {
  const taken: PendingRow[] = [];
  let live = 0;
  for (const row of rows) {
    taken.push(row);
    if (row.record && ++live > rowsMax) break;
  }
  return taken;
}

function firstOf(entries: Iterable<DeadEntry>): readonly DeadEntry[] {
  const first: DeadEntry[] = [];
  for (const entry of entries) {
    first.push(entry);
    if (first.length > DEAD_ENTRIES_PER_PAGE_MAX) break;
  }
  return first;
}

/** Returns whether the page had room for all. */
function addAll(page: RowPageBuilder, rows: readonly StoredRow[]): boolean {
  for (const row of rows) {
    if (page.isFull) return false;
    page.add(row);
  }
  return true;
}

function pageUpTo(page: RowPageBuilder): ChangesPage {
  const { rows, isComplete } = page.end(false);
  return { rows, isComplete, upTo: (rows.at(-1) as StoredRow).sequence };
}
