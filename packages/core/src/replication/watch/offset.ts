import { plainKeyOf, type RecordKey, type Sequence } from '../../base/ids.ts';
import { invariant } from '../../base/invariant.ts';

/**
 * A watcher's read position in one store. The watcher reads three lists of rows there, in *pages* (batches): written
 * rows in the order of their sequences, expired rows in the order of their expiry times, and, while it fetches the
 * initial state, all existing rows in key order.
 */
export interface SourceOffset {
  /** The watcher has read the list of written rows up to this sequence. */
  readonly sequence: Sequence;
  /** The watcher has read the rows that expired before this time. */
  readonly timeMs: number;
  /** Of the rows that expired at exactly `timeMs`, the watcher has read those up to this sequence. */
  readonly expiredUpTo: Sequence;
  /**
   * A checksum of the times at which the store last removed a value *untraced*: without leaving a row that records the
   * removal. A watcher would miss such a removal, so it must fetch the whole state again if this number changes.
   * `null` if the store is new to the watcher.
   */
  readonly untracedRemovalTimeSum: number | null;
  /** The key at which the scan of existing rows continues. `null` once the watcher has the whole state. */
  readonly initialScanFrom: string | null;
}

/** The three lists, in their order within a page. */
export const [WRITTEN, EXPIRED, EXISTING] = [0, 1, 2] as const;

/** A row's position in its list. */
export interface RowOffset {
  readonly list: typeof WRITTEN | typeof EXPIRED | typeof EXISTING;
  readonly key: RecordKey;
  readonly sequence: Sequence;
  /** The row's expiry time, in the list of expired rows. */
  readonly timeMs: number;
}

/** Whether a watcher at this offset has not yet seen the row. */
export function isRowAfterOffset({ list, sequence, timeMs }: RowOffset, offset: SourceOffset): boolean {
  if (list !== EXPIRED) return list === EXISTING || sequence > offset.sequence;
  return timeMs > offset.timeMs || (timeMs === offset.timeMs && sequence > offset.expiredUpTo);
}

/** The offset of a watcher that has received the page from `from` to `to` only up to, but excluding, `row`. */
export function offsetBefore(row: RowOffset, from: SourceOffset, to: SourceOffset): SourceOffset {
  const previousSequence = (row.sequence - 1) as Sequence;
  if (row.list === WRITTEN) return { ...from, sequence: previousSequence };
  if (row.list === EXISTING) return { ...to, initialScanFrom: plainKeyOf(row.key) };
  return {
    ...offsetAfterPage(from, to),
    timeMs: row.timeMs,
    expiredUpTo: previousSequence,
    initialScanFrom: from.initialScanFrom,
  };
}

/**
 * The offset of a watcher that was at `offset` and has received a whole page that ends at `to`. The
 * page may have started before `offset`.
 */
export function offsetAfterPage(offset: SourceOffset, to: SourceOffset): SourceOffset {
  const { timeMs, expiredUpTo } = compareTimes(offset, to) > 0 ? offset : to;
  return { ...to, sequence: Math.max(offset.sequence, to.sequence) as Sequence, timeMs, expiredUpTo };
}

/** The offset at which a page must start to serve the watchers at both offsets. Neither watcher may still be scanning existing rows. */
export function sharedPageStart(one: SourceOffset, other: SourceOffset): SourceOffset {
  invariant(
    one.initialScanFrom === null && other.initialScanFrom === null,
    'rule 2 of watch: a watcher shares pages only after it has walked all keys',
  );
  const { timeMs, expiredUpTo } = compareTimes(one, other) < 0 ? one : other;
  const sequence = Math.min(one.sequence, other.sequence) as Sequence;
  return {
    sequence,
    timeMs,
    expiredUpTo,
    untracedRemovalTimeSum:
      one.untracedRemovalTimeSum === other.untracedRemovalTimeSum ? one.untracedRemovalTimeSum : null,
    initialScanFrom: null,
  };
}

/** Whether a page that starts at `from` contains all changes that a watcher at `offset` is missing. */
export function isAtOrBefore(from: SourceOffset, offset: SourceOffset): boolean {
  return from.sequence <= offset.sequence && compareTimes(from, offset) <= 0;
}

export function isSameOffset(one: SourceOffset, other: SourceOffset): boolean {
  return one.sequence === other.sequence && compareTimes(one, other) === 0;
}

function compareTimes(one: SourceOffset, other: SourceOffset): number {
  return one.timeMs - other.timeMs || one.expiredUpTo - other.expiredUpTo;
}
