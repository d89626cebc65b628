import type { Sequence, StoreId } from '../../base/ids.ts';

/** The unique id of one write: the store that accepted it from a client, and the sequence number that this store assigned to it. */
export interface Dot {
  readonly store: StoreId;
  readonly sequence: Sequence;
}

/** A total order that breaks ties between equal times in the same way everywhere. It says nothing about causality. */
export function compareDots(left: Dot, right: Dot): number {
  if (left.store !== right.store) return left.store < right.store ? -1 : 1;
  return left.sequence - right.sequence;
}

export function sameDot(left: Dot, right: Dot): boolean {
  return left.sequence === right.sequence && left.store === right.store;
}

export function dotText(dot: Dot): string {
  return `${dot.store}:${dot.sequence}`;
}

/** The dot that is `count` sequence numbers later at the same store. */
export function dotAfter(dot: Dot, count: number): Dot {
  return count === 0 ? dot : { store: dot.store, sequence: (dot.sequence + count) as Sequence };
}
