import { NO_SEQUENCE, type Sequence, type StoreId } from '../../base/ids.ts';
import { sortFew } from '../../base/sort-few.ts';
import type { Dot } from './dot.ts';

/**
 * For each store, the highest sequence of its writes that was seen. A missing entry counts as zero. Vectors are shared, so never
 * change one in place: copy it.
 */
export type VersionVector = ReadonlyMap<StoreId, Sequence>;

/** A vector that only supports looking up single entries, so that it need not be materialized. */
export type VectorLookup = Pick<VersionVector, 'get'>;

export const EMPTY_VECTOR: VersionVector = new Map();

export function sequenceIn(vector: VectorLookup, store: StoreId): Sequence {
  return vector.get(store) ?? NO_SEQUENCE;
}

/** The stores of a vector, sorted by their ids. */
export function storesIn(vector: VersionVector): readonly StoreId[] {
  return sortFew([...vector.keys()], compareIds);
}

function compareIds(one: StoreId, other: StoreId): number {
  return one < other ? -1 : Number(one > other);
}

/** Whether the vector has seen the write of this dot. */
export function covers(vector: VectorLookup, dot: Dot): boolean {
  return sequenceIn(vector, dot.store) >= dot.sequence;
}

/** Whether `left` has seen everything that `right` has. Two versions are concurrent if neither descends the other. */
export function descends(left: VectorLookup, right: VersionVector): boolean {
  for (const [store, sequence] of right) if (sequenceIn(left, store) < sequence) return false;
  return true;
}

/** The maximum of two vectors, entry by entry: the smallest vector that has seen all that either has. */
export function join(left: VersionVector, right: VersionVector): VersionVector {
  if (right.size === 0 || left === right) return left;
  if (left.size === 0) return right;
  let joined: Map<StoreId, Sequence> | undefined;
  for (const [store, sequence] of right) {
    if (sequenceIn(left, store) >= sequence) continue;
    joined ??= new Map(left);
    joined.set(store, sequence);
  }
  return joined ?? left;
}

/** The minimum of two vectors, entry by entry: the writes that both have seen. */
export function meet(left: VersionVector, right: VersionVector): VersionVector {
  if (descends(right, left)) return left;
  const minimums = new Map<StoreId, Sequence>();
  for (const [store, sequence] of left) {
    const least = Math.min(sequence, sequenceIn(right, store)) as Sequence;
    if (least > 0) minimums.set(store, least);
  }
  return minimums;
}

export function withDot(vector: VersionVector, dot: Dot): VersionVector {
  if (covers(vector, dot)) return vector;
  // Copied in a loop because this runs for every write, and `new Map(vector)` takes twice as long.
  const next = new Map<StoreId, Sequence>();
  if (vector.size > (vector.has(dot.store) ? 1 : 0)) for (const [store, sequence] of vector) next.set(store, sequence);
  return next.set(dot.store, dot.sequence);
}

export function sameVector(left: VersionVector, right: VersionVector): boolean {
  return left === right || (left.size === right.size && descends(left, right) && descends(right, left));
}
