// Finds the rows for a *page*: a batch of the changes that this store has after a watcher's *offset* (read position).
// A page draws on three lists, and the offset has a position in each:
// - *Written* rows, from the change index, in sequence order. The position is `sequence`.
// - *Expired* rows, from the index of dead (deleted or expired) rows, in time order. The position is `timeMs`, and
//   `expiredUpTo` is the last sequence already read among the rows that expire at exactly that time, or `NO_SEQUENCE`
//   if none of them was read.
// - *Existing* rows, from a scan in key order, only while the watcher fetches the full state. The position is the key
//   `initialScanFrom`, or `null` if no scan runs.

import {
  endOfNamespace,
  NO_SEQUENCE,
  namespaceIdOf,
  plainKeyOf,
  type RecordKey,
  recordKey,
} from '@meridian/core/base/ids';
import { endOfPrefix } from '@meridian/core/cluster/placement/key-range';
import {
  isIdempotencyRecordKey,
  keyPastIdempotencyRecords,
} from '@meridian/core/consensus/transactions/idempotency-records';
import { collectableFromMs, hiddenFromReadsAtMs } from '@meridian/core/replication/stored-record';
import {
  EXISTING,
  EXPIRED,
  isRowAfterOffset,
  type SourceOffset,
  WRITTEN,
} from '@meridian/core/replication/watch/offset';
import type { WatchScope } from '@meridian/core/replication/watch/scope';
import { encodeDeadRowCursor, parseDeadRowCursor } from '../../ports/dead-place.ts';
import type { PageLimits, Store, StoredRow } from '../../ports/store.ts';
import { smallestKeyAfter } from '../store/rows/pages.ts';
import type { PageRequest, PageRow } from './page.ts';
import type { PartialExpiries } from './partial-expiries.ts';

/** The most reads of the change index for one page. It takes several if few of the written rows are watched. */
const INDEX_PAGES_MAX = 16;
/** For a request that waits for changes (`waitMs` above 0), expired rows are read at most once per this interval. */
const EXPIRED_EVERY_MS = 100;
/** A watcher that is further behind than this tries to catch up by reading its keys directly. */
const BEHIND_MS = 1_000;

/** A batch of rows from one list, the offset fields that follow the batch, and whether the list is exhausted. */
interface ListBatch<Fields extends keyof SourceOffset> {
  readonly rows: readonly PageRow[];
  readonly to: Pick<SourceOffset, Fields>;
  readonly isComplete: boolean;
}

type WrittenBatch = ListBatch<'sequence'>;
type ExpiredBatch = ListBatch<'timeMs' | 'expiredUpTo'>;

/** The key range of a scope (a watched key or prefix), starting at `fromKey`. */
export function keyRangeOfScope(
  { namespace }: PageRequest,
  { text, isPrefix }: WatchScope,
  fromKey = '',
): readonly [RecordKey, RecordKey] {
  const first = recordKey(namespace, text);
  const end = isPrefix ? endOfPrefix(text) : undefined;
  // `smallestKeyAfter` returns the next possible key, so the range of a single key holds only that key.
  const to = !isPrefix
    ? smallestKeyAfter(first)
    : end === undefined
      ? endOfNamespace(namespace)
      : recordKey(namespace, end);
  return [fromKey === '' ? first : recordKey(namespace, fromKey), to];
}

/** Idempotency records are internal rows, with which retried transactions are recognized. Watchers never get them. */
export function isWatchedKey({ namespace, keys }: PageRequest, key: RecordKey): boolean {
  return namespaceIdOf(key) === namespace && keys.has(plainKeyOf(key)) && !isIdempotencyRecordKey(key);
}

/** Reads the three lists of a page from the store: written, expired and existing rows. */
export class SourceRows {
  readonly #store: Store;
  readonly #limits: PageLimits;
  readonly #partialExpiries: PartialExpiries;

  constructor(store: Store, limits: PageLimits, partialExpiries: PartialExpiries) {
    this.#store = store;
    this.#limits = limits;
    this.#partialExpiries = partialExpiries;
  }

  /** Reads the next rows of all three lists after the offset `from`. */
  async readAfter(request: PageRequest, from: SourceOffset, nowMs: number): Promise<ListBatch<keyof SourceOffset>> {
    const [written, fullyExpired] = (await this.#readKeysDirectly(request, from, nowMs)) ?? [
      await this.#readWritten(request, from),
      await this.#readExpired(request, from, nowMs),
    ];
    const expired = await this.#addPartialExpiries(request, from, fullyExpired);
    const isAtEnd = written.isComplete && expired.isComplete;
    // The key scan continues only once both indexes are exhausted. Otherwise, during a long scan, garbage collection
    // could remove tombstones that the watcher has not read yet.
    const existing =
      isAtEnd && from.initialScanFrom !== null ? await this.#readExisting(request, from.initialScanFrom) : undefined;
    const to = { ...from, ...written.to, ...expired.to, ...existing?.to };
    return {
      rows: [...written.rows, ...expired.rows, ...(existing?.rows ?? [])],
      to,
      isComplete: isAtEnd && to.initialScanFrom === null,
    };
  }

  /**
   * A shortcut for a watcher that is far behind, and whose only scope fits in one page: reads its keys directly,
   * instead of everything that the store has written meanwhile. Returns `undefined` if the shortcut does not apply.
   */
  async #readKeysDirectly(
    request: PageRequest,
    from: SourceOffset,
    nowMs: number,
  ): Promise<readonly [WrittenBatch, ExpiredBatch] | undefined> {
    const { sequence } = this.#store;
    const [scope, secondScope] = request.keys.scopes;
    const isBehind = sequence - from.sequence > this.#limits.rowsMax || nowMs - from.timeMs > BEHIND_MS;
    if (!scope || secondScope || !isBehind || sequence < from.sequence) return undefined;
    const page = await this.#store.scan(...keyRangeOfScope(request, scope), this.#limits);
    if (!page.isComplete) return undefined;
    const rows = page.rows
      .filter(({ key }) => isWatchedKey(request, key))
      .sort((one, other) => one.sequence - other.sequence);
    const written = rows.filter((row) => row.sequence > from.sequence).map((row) => listed(WRITTEN, row));
    const expired = toExpiredRows(rows.filter((row) => row.sequence <= from.sequence)).filter(
      (row) => row.timeMs <= nowMs && isRowAfterOffset(row, from),
    );
    return [
      { rows: written, to: { sequence }, isComplete: true },
      { rows: expired, to: expiryPositionAfter(from, nowMs), isComplete: true },
    ];
  }

  async #readWritten(request: PageRequest, from: SourceOffset): Promise<WrittenBatch> {
    const rows: PageRow[] = [];
    for (let [sequence, pages] = [from.sequence, 1]; ; pages++) {
      const { upTo, isComplete, rows: changedRows } = await this.#store.changes(sequence, this.#limits);
      for (const row of changedRows) if (isWatchedKey(request, row.key)) rows.push(listed(WRITTEN, row));
      if (isComplete || pages === INDEX_PAGES_MAX || this.#isFull(rows))
        return { rows, to: { sequence: upTo }, isComplete };
      sequence = upTo;
    }
  }

  #isFull(rows: readonly PageRow[]): boolean {
    return (
      rows.length >= this.#limits.rowsMax ||
      rows.reduce((sum, { record }) => sum + record.length, 0) >= this.#limits.bytesMax
    );
  }

  async #readExpired(request: PageRequest, from: SourceOffset, nowMs: number): Promise<ExpiredBatch> {
    const { timeMs, expiredUpTo } = from;
    if (nowMs < timeMs + (request.waitMs > 0 && expiredUpTo === NO_SEQUENCE ? EXPIRED_EVERY_MS : 0))
      return { rows: [], to: { timeMs, expiredUpTo }, isComplete: true };
    const page = await this.#store.deadRows(
      nowMs,
      encodeDeadRowCursor({ deadFromMs: timeMs, sequence: expiredUpTo }),
      this.#limits,
    );
    const rows = toExpiredRows(page.rows.filter(({ key }) => isWatchedKey(request, key)));
    if (page.next === undefined) return { rows, to: expiryPositionAfter(from, nowMs), isComplete: true };
    const next = parseDeadRowCursor(page.next);
    return { rows, to: { timeMs: next.deadFromMs, expiredUpTo: next.sequence }, isComplete: false };
  }

  /** Adds the rows of which only a part, such as one sibling, expired in the same interval, and sorts all rows. */
  async #addPartialExpiries(request: PageRequest, from: SourceOffset, expired: ExpiredBatch): Promise<ExpiredBatch> {
    const to = { ...from, ...expired.to };
    if (to.timeMs === from.timeMs && to.expiredUpTo === from.expiredUpTo) return expired;
    const dueExpiries = [...this.#partialExpiries.between(from.timeMs, to.timeMs)].filter(
      (one) => isWatchedKey(request, one.key) && isRowAfterOffset(one, from) && !isRowAfterOffset(one, to),
    );
    const rows = [...expired.rows];
    for (const one of dueExpiries) {
      const row = await this.#store.getRow(one.key);
      if (row?.sequence === one.sequence) rows.push({ ...one, record: row.record });
    }
    return { ...expired, rows: rows.sort((one, other) => one.timeMs - other.timeMs || one.sequence - other.sequence) };
  }

  /**
   * Continues the key scan. Deleted rows are included, because a watcher needs their versions to recognize an older
   * value that another store sends later.
   */
  async #readExisting(request: PageRequest, initialScanFrom: string): Promise<ListBatch<'initialScanFrom'>> {
    const range = keyRangeOfScope(request, request.keys.scopes[0] as WatchScope, initialScanFrom);
    const { rows, isComplete } = await this.#store.scan(...range, this.#limits);
    // Continue after the last row. If that is an idempotency record, skip all of them (`false`: in ascending order).
    const last = isComplete ? undefined : rows.at(-1);
    const to = {
      initialScanFrom: last
        ? plainKeyOf(
            isIdempotencyRecordKey(last.key) ? keyPastIdempotencyRecords(last.key, false) : smallestKeyAfter(last.key),
          )
        : null,
    };
    return {
      rows: rows.filter(({ key }) => !isIdempotencyRecordKey(key)).map((row) => listed(EXISTING, row)),
      to,
      isComplete,
    };
  }
}

/** Tags a row with the list that it comes from. `timeMs` is its expiry time, and matters only for expired rows. */
function listed(list: PageRow['list'], { key, sequence, record }: StoredRow, timeMs = 0): PageRow {
  return { list, key, sequence, timeMs, record };
}

/**
 * Converts dead rows to expired rows. Deleted rows are omitted: the index of dead rows also lists a register's
 * tombstone, at the time when its idempotency keys expire, but no value expires then.
 */
function toExpiredRows(rows: readonly StoredRow[]): readonly PageRow[] {
  // `hiddenFromReadsAtMs` is 0 for a deleted row, and `undefined` for a row that never expires. `collectableFromMs` is
  // the time under which the index of dead rows lists the row.
  return rows.flatMap((row) =>
    hiddenFromReadsAtMs(row.record) ? listed(EXPIRED, row, collectableFromMs(row.record)) : [],
  );
}

/** The position among expired rows once all expiries up to `nowMs` have been read. It never moves backward. */
function expiryPositionAfter({ timeMs, expiredUpTo }: SourceOffset, nowMs: number): ExpiredBatch['to'] {
  return nowMs < timeMs ? { timeMs, expiredUpTo } : { timeMs: nowMs + 1, expiredUpTo: NO_SEQUENCE };
}
