// Applies an *edit* (partial update) to a key of an eventual namespace. A new value would conflict with concurrent
// edits, so an edit instead adds *changes* (CRDT entries) to the record. docs/internals/changes.md has the rules.
// - `touch` adds a TTL.
// - `increment` adds to this store's share of the key's counter.
// - `merge` (a JSON merge patch) and `increment-fields` add changes to the fields of an object.
//
// Other replicas receive the record, never the edit, so none can apply it twice.
//
// An edit of fields also adds one *stamp*: a change of the key as a whole, which holds the edit's time and session
// token. If the edit may create the key, its stamp is of the kind `creation`, and makes the object exist even though no
// put has stored a value.
import { EMPTY_VECTOR, join } from '../causality/version-vector.ts';
import { createsKey, type Edit, type FieldIncrement, type Increment, type Merge } from '../edits/edit.ts';
import type { EditRejection } from '../edits/edit-rejections.ts';
import { expiryAfterEdit, explicitExpiryOf, formatIncrementResults, parseIncrementStep } from '../edits/edit-value.ts';
import { planFields } from '../edits/field-plan.ts';
import { nullToNever, type Stamp } from '../entries/crdt-entry.ts';
import { CrdtTable, sumPageStat } from '../entries/crdt-table.ts';
import type { VersionedRecord } from '../entries/record.ts';
import { LIFETIME } from '../legacy/sibling-kinds.ts';
import type { WriteStamp } from '../merge/update.ts';
import { ResolvedObject } from '../objects/resolved-object.ts';
import { type Amount, formatAmount } from '../values/amount.ts';
import { uncompressedSizeOf } from '../values/compressed-value.ts';
import { MERGE_BYTES_MAX } from '../values/merge-json.ts';
import { MembersBase } from '../values/object-base.ts';
import { KEY_PATH } from '../values/paths.ts';
import { firstDotOf, isLegacyChange } from '../view/key-parts.ts';
import { KeyView, type VisibleValue } from '../view/key-view.ts';
import { addCount } from './add-count.ts';
import { Draft, type WriteRules, type WrittenRecord } from './draft.ts';
import { findOverwrittenLosers, writeFields } from './field-writes.ts';

/**
 * The maximum size of an object's changes. Each change stores its field's whole path. Unless the paths are very long,
 * the object first reaches `MERGE_BYTES_MAX`, the limit on its size as JSON. Neither limit applies to an edit that
 * specifies the object's `type`, as the commands on Redis hashes and sets do.
 */
export const CHANGES_BYTES_MAX = 8 * 1024 * 1024;
/**
 * To apply a change, a reader scans the stored value once per nesting level above the change. This
 * limits the value's size times that depth.
 */
export const SCANNED_BYTES_MAX = 16 * 1024 * 1024;
/** A stored change takes at least this many more bytes than its field does in the resulting JSON. */
const CHANGE_OVERHEAD_BYTES_MIN = 12;

/** A record after an edit, with the result for the client. */
export interface EditedRecord extends WrittenRecord {
  readonly expiresAtMs: number | null;
  /** The result of an increment, as text. For `increment-fields`, each field's result, separated by commas. */
  readonly counter?: string | undefined;
}

/** Returns the edited record, or the reason why the edit is rejected. `key` is the view of the key before the edit. */
export function editRecord(
  key: KeyView,
  edit: Edit,
  writing: WriteStamp,
  rules: WriteRules,
): EditedRecord | EditRejection {
  const [winner] = key.values;
  if (!winner && !createsKey(edit)) return 'absent';
  if (edit.kind === 'merge' || edit.kind === 'increment-fields') return editFields(key, edit, writing, rules);
  const draft = new Draft(key, writing, rules);
  if (edit.kind === 'increment') return increment(draft, edit);
  const expiresAtMs = applyTtl(draft, edit, winner);
  return { record: draft.buildRecord(), dot: draft.writeStamp.dot, expiresAtMs };
}

function increment(draft: Draft, edit: Increment): EditedRecord | EditRejection {
  const { key } = draft;
  // Increment the first visible value that is a number. An absent key counts as 0.
  let numericValue: VisibleValue | undefined;
  let currentAmount: Amount | undefined = key.values.length === 0 ? 0n : undefined;
  for (const value of key.viewOptions.isLww ? key.values.slice(0, 1) : key.values) {
    [numericValue, currentAmount] = [value, key.amountOf(value, edit.requiresInteger)];
    if (currentAmount !== undefined) break;
  }
  if (currentAmount === undefined) return 'no-number';
  const step = parseIncrementStep(edit, currentAmount);
  if (step === undefined) return 'out-of-range';
  const expiresAtMs = applyTtl(draft, edit, numericValue);
  // `place` orders the fields of an object, and is unused for the key's own counter.
  addCount(draft, KEY_PATH, step, { place: 0, endMs: nullToNever(expiresAtMs), session: draft.writeStamp.session });
  return {
    record: draft.buildRecord(),
    dot: draft.writeStamp.dot,
    expiresAtMs,
    counter: formatAmount(currentAmount + step),
  };
}

function editFields(
  key: KeyView,
  edit: Merge | FieldIncrement,
  writing: WriteStamp,
  rules: WriteRules,
): EditedRecord | EditRejection {
  const [winner] = key.values;
  if (winner && !edit.type && uncompressedSizeOf(winner) > MERGE_BYTES_MAX) return 'too-large';
  const object = winner
    ? key.objectOf(winner)
    : new ResolvedObject(edit.type ?? 'json', MembersBase.EMPTY, undefined, CrdtTable.EMPTY);
  if (typeof object !== 'object') return 'no-object';
  const plan = planFields(object, edit);
  if (typeof plan === 'string') return plan;
  if (winner && plan.depth * uncompressedSizeOf(winner) > SCANNED_BYTES_MAX) return 'too-deep';
  const draft = new Draft(key, writing, rules, findOverwrittenLosers(key, object.type, plan.steps));
  const expiresAtMs = applyTtl(draft, edit, winner);
  writeFields(draft, object, plan.steps);
  addStamp(draft, {
    kind: createsKey(edit) ? 'creation' : 'stamp',
    type: object.type,
    endMs: nullToNever(expiresAtMs),
  });
  const record = draft.buildRecord();
  return !edit.type && plan.mayGrow && exceedsSizeLimits(key, record)
    ? 'too-large'
    : { record, dot: draft.writeStamp.dot, expiresAtMs, counter: formatIncrementResults(plan) };
}

/**
 * Adds a stamp, which replaces the earlier stamps for the same type of object, and takes over their session tokens.
 * Only a creation replaces a creation, because the object may otherwise cease to exist.
 */
function addStamp(draft: Draft, stamp: Pick<Stamp, 'kind' | 'type' | 'endMs'>): void {
  const replacedStamps = draft.keyLevelChanges.filter(
    (one): one is Stamp =>
      'type' in one && one.type === stamp.type && (one.kind === 'stamp' || stamp.kind === 'creation'),
  );
  draft.drop(replacedStamps);
  const session = replacedStamps.reduce((seen, one) => join(seen, one.session), draft.writeStamp.session);
  draft.add({ ...stamp, ...draft.newChangeProperties(KEY_PATH), session });
}

/**
 * Replaces the key's TTL if the edit specifies one. An edit that creates the key always writes a TTL: if it specifies
 * none, a default that any explicit TTL overrides. `editedValue` is `undefined` if the key was absent. Returns the
 * expiry time after the edit.
 */
function applyTtl(draft: Draft, edit: Edit, editedValue: VisibleValue | undefined): number | null {
  const { key, writeStamp } = draft;
  const isExplicit = explicitExpiryOf(edit, !editedValue, writeStamp.wallMs) !== undefined;
  const expiresAtMs = expiryAfterEdit(edit, editedValue, writeStamp.wallMs);
  if (editedValue && !isExplicit) return expiresAtMs;
  draft.drop(draft.keyLevelChanges.filter(({ kind }) => kind === 'ttl'));
  // Release 0.3.0 stored a TTL as a sibling of this type.
  draft.siblings = draft.siblings.filter(({ contentType }) => contentType !== LIFETIME);
  // The stored values that this edit has seen, including the increments that release 0.3.0 stored as siblings. They
  // expire with the new TTL, even if their own is longer.
  const seenDots = [
    ...key.values.flatMap(({ sources }) => sources.map(({ dot }) => dot)),
    ...key.counts.filter(isLegacyChange).map(firstDotOf),
  ];
  // A `touch` adds only this change, so its session token goes here. Other edits put theirs in a counter or a stamp.
  const session = edit.kind === 'touch' ? writeStamp.session : EMPTY_VECTOR;
  draft.add({
    kind: 'ttl',
    ...draft.newChangeProperties(KEY_PATH),
    endMs: nullToNever(expiresAtMs),
    isDefaultTtl: !isExplicit,
    seenValueDots: seenDots,
    session,
  });
  return expiresAtMs;
}

/**
 * Whether an object exceeds the size limit for merges, or its changes take too much space. Upper bounds
 * on the size are checked first, so that few objects have to be serialized.
 */
function exceedsSizeLimits(key: KeyView, editedRecord: VersionedRecord): boolean {
  const { siblings, changes = CrdtTable.EMPTY } = editedRecord;
  const changeBytes = changes.bytes;
  if (changeBytes > CHANGES_BYTES_MAX) return true;
  const storedBytes = Math.max(0, ...siblings.map(uncompressedSizeOf));
  if (storedBytes + changeBytes <= MERGE_BYTES_MAX) return false;
  if (storedBytes + changeBytes - CHANGE_OVERHEAD_BYTES_MIN * sumPageStat(changes.pages, 'changes') <= MERGE_BYTES_MAX)
    return false;
  return (new KeyView(editedRecord, key.viewOptions).values[0]?.object?.json().length ?? 0) > MERGE_BYTES_MAX;
}
