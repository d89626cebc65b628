// Erases overwritten data from the record of a key that still exists. An edit of a field adds a change (CRDT entry)
// that hides the field's old content, but that content can remain in the stored value. This file *blanks* such fields,
// that is, replaces their content with a placeholder. It also reports whether data remains that it cannot erase.
// A *legacy collection* is a hash or set in the format of release 0.3.0.

import { sameDot } from '../causality/dot.ts';
import type { FieldEntry } from '../entries/crdt-entry.ts';
import { decodePageChanges } from '../entries/crdt-table.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';
import { isOrdinarySibling } from '../legacy/sibling-kinds.ts';
import { type Compression, originalContentType, uncompressedSizeOf } from '../values/compressed-value.ts';
import { legacyCollectionTypeOf, type ObjectType } from '../values/object-types.ts';
import { OBJECT_TYPES, rootPathOf } from '../values/paths.ts';
import { BLANK, blankFields, readStoredFields } from '../values/stored-fields.ts';
import { hiddenValues } from '../view/hidden-values.ts';
import type { KeyView, StoredValue } from '../view/shown-key.ts';

/**
 * Blanks every field that edits have replaced, in the record's stored values. Returns `undefined` if there is none.
 * An edit blanks less when it is written: only the winning sibling, and there only removed or large fields.
 * The key's visible content stays the same, and merges keep the blanked form, because it is shorter.
 */
export function blankReplacedFields(key: KeyView, { compress }: Compression): VersionedRecord | undefined {
  const { record } = key;
  const siblings = record.siblings.map((stored) => {
    const body = mayBeBlanked(stored) ? blankedBody(key, stored) : undefined;
    if (!body || body.length >= uncompressedSizeOf(stored)) return stored;
    return { ...stored, ...compress({ body, contentType: originalContentType(stored as StoredValue) }) };
  });
  return siblings.some((one, at) => one !== record.siblings[at]) ? { ...record, siblings } : undefined;
}

/**
 * A write may *fold* a value: store it again with its changes applied, and with the time in `foldedMs`.
 * Such a value must not be blanked. Otherwise:
 * 1. Replica B folds the change that hides the field `x` into the value, and drops that change.
 * 2. Replica A folds the same value later, still has the change, and blanks `x`.
 * 3. Their merge keeps A's later fold, regardless of length, but not the change. Readers see the placeholder in `x`.
 */
function mayBeBlanked(stored: Sibling): boolean {
  return isOrdinarySibling(stored) && !stored.causal?.foldedMs && !isLegacyCollection(stored);
}

function isLegacyCollection(stored: Sibling): boolean {
  return stored.body !== null && legacyCollectionTypeOf(originalContentType(stored as StoredValue)) !== undefined;
}

/** The stored value with its overwritten fields blanked, or `undefined` if none is longer than the placeholder. */
function blankedBody(key: KeyView, stored: Sibling): Uint8Array | undefined {
  if (!stored.body || !key.record.changes) return undefined;
  const value = stored as StoredValue;
  const object = key.objectOf({ ...value, writer: value.dot.store, sources: [value] });
  if (typeof object !== 'object' || object.type === 'set') return undefined;
  // A change lists in `seenValueDots` the dots of the stored values whose field it overwrites.
  const overwritingChanges = fieldChangesOf(key, object.type).filter(({ seenValueDots }) =>
    seenValueDots.some((dot) => sameDot(dot, value.dot)),
  );
  const paths = overwritingChanges.map(({ path }) => path);
  return blankFields(object, readStoredFields(object, paths), BLANK.length);
}

function fieldChangesOf({ parts }: KeyView, type: ObjectType): readonly FieldEntry[] {
  return decodePageChanges(parts.table.pagesOfFields(rootPathOf(type))).filter((change) => change.kind === 'field');
}

/**
 * Whether the record may contain a value, or a set member, that no read of the key returns. Only deleting the key
 * removes such data. `values` are the key's live values, and `sources` the stored siblings behind each of them.
 */
export function mayHaveHiddenData(key: KeyView): boolean {
  const { record, parts, values, viewOptions } = key;
  const isShown = ({ dot }: Sibling) => values.some(({ sources }) => sources.some((one) => sameDot(one.dot, dot)));
  const hasHiddenContent = (one: Sibling) =>
    !isShown(one) || isLegacyCollection(one) || blankedBody(key, one) !== undefined;
  const hasFieldsWithoutObject = (type: ObjectType) =>
    !values.some(({ object }) => object?.type === type) && fieldChangesOf(key, type).some(({ value }) => value);
  return (
    record.ledger.length > 0 ||
    parts.siblings.some((one) => one.body && hasHiddenContent(one)) ||
    // Changes from an earlier lifetime of the key, and those that arrived after the write that replaced them.
    [...parts.pastIncarnationChanges, ...parts.lateChanges].some((change) => change.kind === 'field') ||
    OBJECT_TYPES.some(hasFieldsWithoutObject) ||
    // The removal of a set member contains the member itself, in its path.
    fieldChangesOf(key, 'set').some(({ value }) => !value) ||
    // Values that lost a conflict under last-writer-wins, and are not in the ledger yet.
    (viewOptions.isLww && hiddenValues(key).length > 0)
  );
}
