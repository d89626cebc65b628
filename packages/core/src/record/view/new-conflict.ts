import { sameDot } from '../causality/dot.ts';
import type { VersionedRecord } from '../entries/record.ts';
import type { Decompress } from '../values/compressed-value.ts';
import { shownValues } from './whole-values.ts';

/**
 * Whether a put or a merge has created a conflict: its result has more values than each of its input
 * records. Values that lose under last-writer-wins count too. Conflicting changes of one field may be
 * missed, because `mergeRecords` detects those much more cheaply.
 */
export function isNewConflict(
  after: VersionedRecord,
  before: readonly VersionedRecord[],
  nowMs: number,
  decompress: Decompress,
): boolean {
  // CRDT entries can form values without any sibling: a counter, and one object per type. Together with the siblings,
  // that bounds the number of values, so most records need no closer inspection.
  const kinds = new Set<string>();
  for (const one of after.changes?.ofKey ?? [])
    if ('type' in one || one.kind === 'count') kinds.add('type' in one ? one.type : 'number');
  if (after.siblings.length + kinds.size < 2) return false;
  // Concurrent edits of one object are very common, and must not cause the object to be serialized.
  if (kinds.size < 2 && before.every((record) => hasSiblingsOf(after, record))) return false;
  const valuesIn = (record: VersionedRecord): number => shownValues(record, { nowMs, isLww: false, decompress }).length;
  const values = valuesIn(after);
  return values > 1 && before.every((record) => valuesIn(record) < values);
}

function hasSiblingsOf(after: VersionedRecord, { siblings }: VersionedRecord): boolean {
  return after.siblings.every(({ dot }) => siblings.some((one) => sameDot(one.dot, dot)));
}
