import { plainKeyOf, type RecordKey, type Sequence } from '../../base/ids.ts';
import { invariant } from '../../base/invariant.ts';

/** How far a watcher has read one store. It reads three lists of rows there: those that were written, that have expired, and that exist. */
export interface Place {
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
export interface RowPlace {
  readonly list: typeof WRITTEN | typeof EXPIRED | typeof EXISTING;
  readonly key: RecordKey;
  readonly sequence: Sequence;
  /** In the list of expired rows, when it expired. */
  readonly timeMs: number;
}

/** Whether a watcher at this place has yet to learn of the row. */
export function isBeyond({ list, sequence, timeMs }: RowPlace, place: Place): boolean {
  if (list !== EXPIRED) return list === EXISTING || sequence > place.sequence;
  return timeMs > place.timeMs || (timeMs === place.timeMs && sequence > place.expiredUpTo);
}

/** The place of a watcher that has got a page from `from` to `to` only up to the row before this one. */
export function placeBefore(row: RowPlace, from: Place, to: Place): Place {
  const before = (row.sequence - 1) as Sequence;
  if (row.list === WRITTEN) return { ...from, sequence: before };
  if (row.list === EXISTING) return { ...to, walkFrom: plainKeyOf(row.key) };
  return { ...laterOf(from, to), timeMs: row.timeMs, expiredUpTo: before, walkFrom: from.walkFrom };
}

/** The place of a watcher that was at `place`, and has got a whole page that ends at `to`. The page may have begun earlier. */
export function laterOf(place: Place, to: Place): Place {
  const { timeMs, expiredUpTo } = compareTimes(place, to) > 0 ? place : to;
  return { ...to, sequence: Math.max(place.sequence, to.sequence) as Sequence, timeMs, expiredUpTo };
}

/** Where a page must begin that serves the watchers at both places. Neither may be walking. */
export function earlierOf(one: Place, other: Place): Place {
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

/** Whether a page that begins at `from` has all the changes that a watcher at `place` lacks. */
export function isAtOrBefore(from: Place, place: Place): boolean {
  return from.sequence <= place.sequence && compareTimes(from, place) <= 0;
}

export function isSamePlace(one: Place, other: Place): boolean {
  return one.sequence === other.sequence && compareTimes(one, other) === 0;
}

function compareTimes(one: Place, other: Place): number {
  return one.timeMs - other.timeMs || one.expiredUpTo - other.expiredUpTo;
}
