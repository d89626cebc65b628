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
  resultRecord: VersionedRecord,
  inputRecords: readonly VersionedRecord[],
  nowMs: number,
  decompress: Decompress,
): boolean {
  // CRDT entries can form values without any sibling: a counter, and one object per type. Together with the siblings,
  // that bounds the number of values, so most records need no closer inspection.
  // `keyLevelChanges` has the key-level entries: a `count` belongs to a counter, and an entry with a `type` to an
  // edited object.
  const crdtValueKinds = new Set<string>();
  for (const one of resultRecord.changes?.keyLevelChanges ?? [])
    if ('type' in one || one.kind === 'count') crdtValueKinds.add('type' in one ? one.type : 'number');
  if (resultRecord.siblings.length + crdtValueKinds.size < 2) return false;
  // Concurrent edits of one object are very common, and must not cause the object to be serialized.
  if (crdtValueKinds.size < 2 && inputRecords.every((record) => hasSiblingsOf(resultRecord, record))) return false;
  const valuesIn = (record: VersionedRecord): number => shownValues(record, { nowMs, isLww: false, decompress }).length;
  const values = valuesIn(resultRecord);
  return values > 1 && inputRecords.every((record) => valuesIn(record) < values);
}

function hasSiblingsOf(resultRecord: VersionedRecord, { siblings }: VersionedRecord): boolean {
  return resultRecord.siblings.every(({ dot }) => siblings.some((one) => sameDot(one.dot, dot)));
}
