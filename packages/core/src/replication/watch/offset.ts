import { plainKeyOf, type RecordKey, type Sequence } from '../../base/ids.ts';
import { invariant } from '../../base/invariant.ts';

/** How far a watcher has read one store. It reads three lists of rows there: those that were written, that have expired, and that exist. */
export interface SourceOffset {
  /** It has read the index of changes up to this sequence. */
  readonly sequence: Sequence;
  /** It knows of all that expired before this time, and of the rows up to `expiredUpTo` that expired exactly then. */
  readonly timeMs: number;
  readonly expiredUpTo: Sequence;
  /** A number that changes whenever the store removes a value and leaves no row that tells of it. `null` in a store that is new to it. */
  readonly untraced: number | null;
  /** The key at which its walk through the existing rows goes on. `null` once it has the whole state. */
  readonly walkFrom: string | null;
}

/** The three lists, in the order in which a page has them. */
export const [WRITTEN, EXPIRED, EXISTING] = [0, 1, 2] as const;

/** Where a row stands in its list. */
export interface RowOffset {
  readonly list: typeof WRITTEN | typeof EXPIRED | typeof EXISTING;
  readonly key: RecordKey;
  readonly sequence: Sequence;
  /** In the list of expired rows, when it expired. */
  readonly timeMs: number;
}

/** Whether a watcher at this offset has yet to learn of the row. */
export function isBeyond({ list, sequence, timeMs }: RowOffset, offset: SourceOffset): boolean {
  if (list !== EXPIRED) return list === EXISTING || sequence > offset.sequence;
  return timeMs > offset.timeMs || (timeMs === offset.timeMs && sequence > offset.expiredUpTo);
}

/** The offset of a watcher that has got a page from `from` to `to` only up to the row before this one. */
export function offsetBefore(row: RowOffset, from: SourceOffset, to: SourceOffset): SourceOffset {
  const before = (row.sequence - 1) as Sequence;
  if (row.list === WRITTEN) return { ...from, sequence: before };
  if (row.list === EXISTING) return { ...to, walkFrom: plainKeyOf(row.key) };
  return { ...laterOf(from, to), timeMs: row.timeMs, expiredUpTo: before, walkFrom: from.walkFrom };
}

/** The offset of a watcher that was at `offset`, and has got a whole page that ends at `to`. The page may have begun earlier. */
export function laterOf(offset: SourceOffset, to: SourceOffset): SourceOffset {
  const { timeMs, expiredUpTo } = compareTimes(offset, to) > 0 ? offset : to;
  return { ...to, sequence: Math.max(offset.sequence, to.sequence) as Sequence, timeMs, expiredUpTo };
}

/** Where a page must begin that serves the watchers at both offsets. Neither may be walking. */
export function earlierOf(one: SourceOffset, other: SourceOffset): SourceOffset {
  invariant(
    one.walkFrom === null && other.walkFrom === null,
    'rule 2 of watch: a watcher shares pages only after it has walked all keys',
  );
  const { timeMs, expiredUpTo } = compareTimes(one, other) < 0 ? one : other;
  const sequence = Math.min(one.sequence, other.sequence) as Sequence;
  return {
    sequence,
    timeMs,
    expiredUpTo,
    untraced: one.untraced === other.untraced ? one.untraced : null,
    walkFrom: null,
  };
}

/** Whether a page that begins at `from` has all the changes that a watcher at `offset` lacks. */
export function isAtOrBefore(from: SourceOffset, offset: SourceOffset): boolean {
  return from.sequence <= offset.sequence && compareTimes(from, offset) <= 0;
}

export function isSameOffset(one: SourceOffset, other: SourceOffset): boolean {
  return one.sequence === other.sequence && compareTimes(one, other) === 0;
}

function compareTimes(one: SourceOffset, other: SourceOffset): number {
  return one.timeMs - other.timeMs || one.expiredUpTo - other.expiredUpTo;
}
