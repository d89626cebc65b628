// Detects writes in a record that a client has not read, so that a read-modify-write can restart instead of creating a conflict.

import type { StoreId } from '../../base/ids.ts';
import { type Context, coveringVector, hasSeen } from '../causality/context.ts';
import { type Dot, sameDot } from '../causality/dot.ts';
import { descends } from '../causality/version-vector.ts';
import type { CrdtEntry } from '../entries/crdt-entry.ts';
import { changesIn } from '../entries/crdt-table.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';

/**
 * Which writes since the client's read make its write fail:
 * - `true`: the puts and deletes of its region;
 * - `region`: also the fields that its region has set or removed;
 * - `all`: any write that has reached the replica.
 */
export type RejectedOverlap = boolean | 'region' | 'all';

/** Whether the record has anything that the client has not seen. */
export function hasUnseenWrite(record: VersionedRecord, context: Context): boolean {
  const { vector, own: valueDot } = context;
  if (vector.size > 0) return !descends(coveringVector(context), record.vector);
  // A context without a vector names a single value, and does not show which other values its client has read.
  const isReplaced =
    valueDot !== undefined &&
    descends(record.vector, coveringVector(context)) &&
    !record.siblings.some(({ dot }) => sameDot(dot, valueDot));
  return isReplaced || unseenChanges(record, context).some(({ kind }) => kind === 'field');
}

/** Whether `store` has set or removed a field since the client's read. */
export function hasUnseenFieldOf(store: StoreId, record: VersionedRecord, context: Context): boolean {
  return unseenChanges(record, context).some(({ kind, dot }) => kind === 'field' && dot.store === store);
}

/**
 * A merge (a partial update of fields) replaces all changes (CRDT entries) that its store has for those fields, even
 * changes that its client has not read. Given the records before and after a merge, this restores those. They are
 * then concurrent with the merge, as if they had arrived a moment later. Returns `undefined` if the record has an
 * unread value, or the merge replaced unread increments: only a put can then replace exactly what the client has read.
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

/** Whether the merge dropped an unread count (one store's sum of increments), or marked it as replaced. */
function replacesUnseenCount(beforeMerge: VersionedRecord, afterMerge: VersionedRecord, context: Context): boolean {
  const isKept = (entries: readonly CrdtEntry[], dot: Dot): boolean =>
    entries.some((one) => one.kind === 'count' && sameDot(one.dot, dot)) &&
    !entries.some((one) => one.kind === 'mark' && one.of === dot.store && one.upTo >= dot.sequence);
  const isKeptIn = ({ changes }: VersionedRecord, { path, dot }: CrdtEntry): boolean =>
    isKept(changes?.at(path) ?? [], dot);
  return unseenChanges(beforeMerge, context).some(
    (one) => one.kind === 'count' && isKeptIn(beforeMerge, one) && !isKeptIn(afterMerge, one),
  );
}

function unseenChanges({ changes, vector }: VersionedRecord, context: Context): readonly CrdtEntry[] {
  // A context that identifies its value by a digest has no vector.
  const isUnknown = context.vector.size === 0 && context.shownAs !== undefined;
  if (!changes || isUnknown || descends(context.vector, vector)) return [];
  return changesIn(changes.pagesOfFields()).filter(({ dot }) => !hasSeen(context, dot));
}
