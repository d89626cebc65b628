// Finds the writes in a record that a client has not seen. A read-modify-write can then restart instead of creating a
// conflict, and a partial update can avoid overwriting them.
//
// A record has values, from puts, and *changes*: CRDT entries from partial updates, which set or increment fields.
// A client has seen the writes that its context's `vector` covers, and possibly one more, `extraDot`.

import type { StoreId } from '../../base/ids.ts';
import { type Context, coveringVector, hasSeen } from '../causality/context.ts';
import { type Dot, sameDot } from '../causality/dot.ts';
import { descends } from '../causality/version-vector.ts';
import type { CrdtEntry } from '../entries/crdt-entry.ts';
import { decodePageChanges } from '../entries/crdt-table.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';

/**
 * Which writes since the client's read make its write fail:
 * - `region`: puts, deletes and partial updates that set or removed a field, if they were made in the client's region;
 * - `all`: any write that has reached the replica.
 */
export type RejectedOverlap = 'region' | 'all';

/** Whether the record has anything that the client has not seen. */
export function hasUnseenWrite(record: VersionedRecord, context: Context): boolean {
  const { vector, extraDot: valueDot } = context;
  if (vector.size > 0) return !descends(coveringVector(context), record.vector);
  // A context with an empty vector names a single value, and does not show which other values its client has seen. So
  // check only whether that value has been replaced, or an unseen change has set or removed a field.
  const isReplaced =
    valueDot !== undefined &&
    descends(record.vector, coveringVector(context)) &&
    !record.siblings.some(({ dot }) => sameDot(dot, valueDot));
  return isReplaced || unseenChanges(record, context).some(({ kind }) => kind === 'field');
}

/** Whether `store` has set or removed a field since the client's read. */
export function hasUnseenFieldChangeBy(store: StoreId, record: VersionedRecord, context: Context): boolean {
  return unseenChanges(record, context).some(({ kind, dot }) => kind === 'field' && dot.store === store);
}

/** Whether one of `stores` has incremented the key, or a field of it, since the client's read. */
export function hasUnseenCountBy(stores: readonly StoreId[], record: VersionedRecord, context: Context): boolean {
  const { changes, vector } = record;
  // A context with only a dot names a single value, and does not show which changes its client has seen.
  if (!changes || (context.vector.size === 0 && context.extraDot) || descends(context.vector, vector)) return false;
  return [...changes.keyLevelChanges, ...unseenChanges(record, context)].some(
    ({ kind, dot }) => kind === 'count' && stores.includes(dot.store) && !hasSeen(context, dot),
  );
}

/**
 * Puts back the unseen changes that a client's update has replaced. Here a *merge* is an update that sets some fields,
 * not a merge of replicas. Say that a client reads `size` 1, another write sets 2, and the client then merges
 * `size: 3`. That replaces the 2, which the client never saw. This function keeps the 2, in conflict with the 3, as if
 * it had arrived a moment later.
 *
 * Returns `undefined` if the record has an unseen value, or the merge replaced unseen increments: only a put can then
 * replace exactly what the client has seen.
 */
export function keepUnseenChanges(
  beforeMerge: VersionedRecord,
  afterMerge: VersionedRecord,
  context: Context,
): VersionedRecord | undefined {
  const isUnseenValue = ({ body, dot }: Sibling): boolean => body !== null && !hasSeen(context, dot);
  if (afterMerge.siblings.some(isUnseenValue) || replacesUnseenCount(beforeMerge, afterMerge, context))
    return undefined;
  const { changes } = afterMerge;
  const droppedChanges = unseenChanges(beforeMerge, context).filter(
    ({ kind, path, dot }) =>
      kind === 'field' && !changes?.at(path).some((one) => one.kind === kind && sameDot(one.dot, dot)),
  );
  return changes && droppedChanges.length > 0
    ? { ...afterMerge, changes: changes.with(new Set(), droppedChanges) }
    : afterMerge;
}

/**
 * Whether the merge has replaced an unseen *count*, one store's sum of increments. It may have dropped the count, or
 * added a *mark*, which cancels the increments of the store `countStore` up to the sequence `upTo`.
 */
function replacesUnseenCount(beforeMerge: VersionedRecord, afterMerge: VersionedRecord, context: Context): boolean {
  const isKept = (entries: readonly CrdtEntry[], dot: Dot): boolean =>
    entries.some((one) => one.kind === 'count' && sameDot(one.dot, dot)) &&
    !entries.some((one) => one.kind === 'mark' && one.countStore === dot.store && one.upTo >= dot.sequence);
  const isKeptIn = ({ changes }: VersionedRecord, { path, dot }: CrdtEntry): boolean =>
    isKept(changes?.at(path) ?? [], dot);
  return unseenChanges(beforeMerge, context).some(
    (one) => one.kind === 'count' && isKeptIn(beforeMerge, one) && !isKeptIn(afterMerge, one),
  );
}

function unseenChanges({ changes, vector }: VersionedRecord, context: Context): readonly CrdtEntry[] {
  // A context that names its value by a digest (`valueSelector`) has an empty vector, so it does not show which changes
  // its client has seen. None are then reported as unseen.
  const cannotTell = context.vector.size === 0 && context.valueSelector !== undefined;
  if (!changes || cannotTell || descends(context.vector, vector)) return [];
  return decodePageChanges(changes.pagesOfFields()).filter(({ dot }) => !hasSeen(context, dot));
}
