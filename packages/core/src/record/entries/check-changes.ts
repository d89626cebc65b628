import { MalformedBytes, sameBytes } from '../../base/bytes.ts';
import { JSON_DEPTH_MAX } from '../../base/json/scanner.ts';
import { textOfUtf8 } from '../../base/texts.ts';
import { covers, type VersionVector } from '../causality/version-vector.ts';
import { isObject, isValidJson } from '../values/json-members.ts';
import { isFieldPath, KEY_PATH, parseFieldPath, rootPathOf } from '../values/paths.ts';
import { type CrdtEntry, compareChanges } from './crdt-entry.ts';
import { CrdtTable, decodePageChanges } from './crdt-table.ts';
import { isEarlyMarkPath } from './early-marks.ts';

/**
 * Validates every change (CRDT entry) of a record that comes from outside the cluster. Decoding
 * validates much less, because nodes trust each other.
 * @throws MalformedBytes unless a node could have written the table
 */
export function checkChanges(table: CrdtTable, vector: VersionVector): void {
  const changes = decodePageChanges(table.pages);
  // Every edit of an object's fields leaves a key-level change, a *stamp*, that names the object's type.
  const objectStamps = table.keyLevelChanges.filter((change) => 'type' in change);
  const isValid = (change: CrdtEntry, at: number): boolean => {
    const previousChange = changes[at - 1];
    if (!covers(vector, change.dot) || (previousChange && compareChanges(previousChange, change) >= 0)) return false;
    // A *count* is one store's share of a counter. `start` is the sequence of its first increment.
    if (change.kind === 'count' && (change.start < 1 || change.start > change.dot.sequence)) return false;
    // The lifetime of the key (its incarnation) cannot have started after the change.
    if (change.incarnation && change.incarnation.lastMs > change.timeMs) return false;
    // A *mark* records how much of a count a write has replaced. If the count had not reached the writing store yet,
    // the mark has an *early path*: only a digest of the field's path.
    if (isEarlyMarkPath(change.path)) return change.kind === 'mark';
    if (change.path === KEY_PATH) return change.kind !== 'field';
    if (!isFieldPath(change.path) || parseFieldPath(change.path).length > JSON_DEPTH_MAX) return false;
    if (change.kind === 'mark') return true;
    const hasObjectStamp = objectStamps.some(({ type }) => change.path.startsWith(rootPathOf(type)));
    return hasObjectStamp && (change.kind === 'count' || (change.kind === 'field' && isFieldValue(change.value)));
  };
  if (!changes.every(isValid)) throw new MalformedBytes('a CRDT entry of a record is out of order or invalid');
  // The encoding must be canonical: encoding the changes again must give the same pages.
  const { pages } = CrdtTable.of([changes]);
  if (
    pages.length !== table.pages.length ||
    !pages.every(({ bytes }, at) => sameBytes(bytes, table.pages[at]?.bytes ?? bytes))
  )
    throw new MalformedBytes("a record's CRDT entries are not in their canonical encoding");
}

/** A field holds a removal (`null`) or trimmed JSON. The only object allowed is `{}`: members are separate changes. */
function isFieldValue(value: Uint8Array | null): boolean {
  if (value === null) return true;
  const text = textOfUtf8(value);
  return isValidJson(value) && text === text.trim() && (!isObject(value) || text === '{}');
}
