import type { Sequence, StoreId } from '../../base/ids.ts';

/** The unique name of one write: the store that accepted it from a client, and the sequence number that this store gave it. */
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
