// Erases overwritten data from the record of a key that still exists. Say that a put stores an object with the field
// `address`, and an edit then overwrites that field. The edit only adds a *change* (CRDT entry), which readers apply on
// top of the stored value. So the old address is hidden, but still on disk.
//
// This file *blanks* such fields: it replaces their content in the stored value with a short placeholder. Readers see
// no difference, because the change still overrides the field. Replication cannot undo the blanking: if two replicas
// have different forms of one value, a merge keeps the shorter. The file also detects hidden data that it cannot erase.
//
// A `KeyView` has a key's `record`, its siblings and changes by kind (`parts`), and the `values` that readers see.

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
import type { KeyView, StoredValue } from '../view/key-view.ts';

/**
 * Blanks the replaced fields in all stored values that allow it. Returns `undefined` if that changes nothing. An edit
 * itself blanks only removed or large fields, and only in the winning sibling, so this function does the rest.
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
 * Siblings in the formats of release 0.3.0 (those not *ordinary*, and *legacy* hashes and sets) are never blanked.
 * Nor is a *folded* value: one that a write has stored again, at `foldedMs`, with changes applied. A merge prefers the
 * later fold to the shorter form, so this could happen:
 * 1. Replica B folds the change of the field `x` into the value, and drops that change.
 * 2. Replica A folds the same value later, still has the change, and blanks `x`.
 * 3. Their merge keeps A's value, but not the change. Readers see the placeholder in `x`.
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
 * Whether the record may contain a value, or a set member, that no read of the key returns. If so even after
 * `blankReplacedFields`, only deleting the key removes that data.
 */
export function mayHaveHiddenData(key: KeyView): boolean {
  const { record, parts, values, viewOptions } = key;
  // A sibling is shown if one of the visible `values` is derived from it.
  const isShown = ({ dot }: Sibling) => values.some(({ sources }) => sources.some((one) => sameDot(one.dot, dot)));
  const hasHiddenContent = (one: Sibling) =>
    !isShown(one) || isLegacyCollection(one) || blankedBody(key, one) !== undefined;
  // The record has field contents for this type of object, but no visible value has that type.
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
