import { compareKeys, type RecordKey } from '@meridian/core/base/ids';
import type { KeySpan } from '../../../ports/store.ts';

/*
 * A listing pages through a key span, in ascending or descending key order. The boundary between two pages is an *edge*. An edge
 * is a position between two keys, represented by the lowest possible key above it, regardless of the listing's direction.
 * Example: after the key "b", an ascending listing continues at the edge "b\0", and a descending one at the edge "b".
 */

export function firstEdge({ from, to }: KeySpan, isReverse: boolean): RecordKey {
  return isReverse ? to : from;
}

/** The edge at which a listing continues after this key. */
export function edgeAfterKey(key: RecordKey, isReverse: boolean): RecordKey {
  return isReverse ? key : (`${key}\0` as RecordKey);
}

/** The keys of a span that a listing has yet to read when it has reached `edge`. */
export function remainingSpanFrom({ from, to }: KeySpan, edge: RecordKey, isReverse: boolean): KeySpan {
  return isReverse ? { from, to: edge } : { from: edge, to };
}

/** Whether a listing in this direction reaches the key before the position `edge`. */
export function isBeforeEdge(key: RecordKey, edge: RecordKey, isReverse: boolean): boolean {
  return compareKeys(key, edge) < 0 !== isReverse;
}
