// Judges what a context means besides the values that it replaces: it is a condition, and it may oblige a put to state
// its expiry.

import { type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { type Context, coveringVector, EXPIRED_BEFORE_READ } from '@meridian/core/record/causality/context';
import { covers, descends } from '@meridian/core/record/causality/version-vector';
import type { KeyHistory, KnownWrite } from './key-history.ts';
import type { Fact } from './oracle/facts.ts';
import type { Moment } from './reads.ts';

/** What the judge knows of the cluster when a request begins. */
export interface Surroundings {
  /** The rules hold only once an upgrade is finished. */
  readonly areRulesInForce: boolean;
  readonly regionOf: (storeName: string) => string | undefined;
}

/** A store's record of a key, when it decided a write or rejected one. */
export interface Glimpse extends Moment {
  readonly region: string;
}

/** Whether the context says which writes its client has seen. Otherwise it names one of several values, or nothing. */
function isOfWholeKey({ vector, valueSelector }: Context): boolean {
  return vector.size > 0 && valueSelector === undefined;
}

/** A put, a delete or a change of a field that the region of `store` has made since the client's read, and that still stands. */
export function overlookedWrite(
  history: KeyHistory,
  context: Context,
  { vector, nowMs }: Moment,
  store: StoreId,
  { regionOf }: Surroundings,
): KnownWrite | undefined {
  if (!isOfWholeKey(context) || history.shownIn(vector, nowMs).length === 0) return undefined;
  const standing = new Set(history.factsIn(vector));
  const overlaps = (fact: Fact): boolean => standing.has(fact) && ['value', 'tombstone', 'field'].includes(fact.kind);
  const isOfRegion = (writer: StoreId): boolean => regionOf(storeNameOf(writer)) === regionOf(storeNameOf(store));
  return history
    .writesIn(vector)
    .find(({ dot, facts }) => isOfRegion(dot.store) && !covers(coveringVector(context), dot) && facts.some(overlaps));
}

/**
 * Whether a store may reject the write as an overlap. Other regions' writes alone are no reason. Nor are increments, if
 * the write puts a number in place of one (`replacesNumber`).
 */
export function mayBeOverlap(
  history: KeyHistory,
  context: Context,
  { vector, nowMs, region }: Glimpse,
  { regionOf }: Surroundings,
  replacesNumber: boolean,
): boolean {
  // The store cannot tell what the client has read.
  if (!descends(vector, coveringVector(context))) return true;
  const unseen = history.writesIn(vector).filter(({ dot }) => !covers(context.vector, dot));
  const facts = unseen.flatMap((write) => write.facts);
  // The value that it names may be gone, or no longer be told from the others.
  if (context.valueSelector !== undefined && (unseen.length > 0 || history.shownIn(vector, nowMs).length > 0))
    return true;
  const { firstMs = 0, endMs = 0 } = context.incarnation ?? {};
  const isRecreated = endMs > 0 && endMs <= nowMs && facts.some(({ incarnation }) => incarnation[0] > firstMs);
  // A new record's vector also covers removed keys, so a store cannot tell whether its entry is for a write of this key.
  const hasRegionWritten = [...vector].some(
    ([store, sequence]) => regionOf(storeNameOf(store)) === region && !covers(context.vector, { store, sequence }),
  );
  const hasRegionCounted = unseen.some(
    (write) => regionOf(storeNameOf(write.dot.store)) === region && write.facts.some(({ kind }) => kind === 'count'),
  );
  if (
    hasRegionCounted &&
    !(replacesNumber && endMs > EXPIRED_BEFORE_READ && history.shownIn(vector, nowMs).length === 1)
  )
    return true;
  return isRecreated || (hasRegionWritten && facts.some(({ kind }) => kind !== 'count' && kind !== 'stamp'));
}
