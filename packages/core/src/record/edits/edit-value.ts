// Applies an *edit* (a partial update) to a value, and returns the new value. Strong namespaces edit values this way:
// consensus orders their writes, so a key has a single value and needs no CRDT. An edit is one of:
// - an increment of a number. Numbers are *amounts*: exact decimals, held as bigints.
// - a field increment, whose `steps` are JSON text such as `{"likes":1,"stats":{"views":5}}`.
// - a merge patch.
// - a *touch*, which only sets the TTL.
// Field increments and merge patches apply to a JSON object or to a *collection*, which is a Redis hash or set.

import type { Sequence, StoreId } from '../../base/ids.ts';
import { JSON_MEDIA } from '../../base/media-types.ts';
import { asciiBytesOf, textOfUtf8 } from '../../base/texts.ts';
import { TIME_MS_MAX } from '../causality/hybrid-clock.ts';
import { CrdtTable } from '../entries/crdt-table.ts';
import { parseCollectionBase } from '../objects/collection-base.ts';
import { ResolvedObject } from '../objects/resolved-object.ts';
import {
  AMOUNT_LENGTH_MAX,
  type Amount,
  bodyOfAmount,
  formatAmount,
  isAmountInRange,
  parseAmount,
  parseAmountBytes,
  parseIntegerAmountBytes,
} from '../values/amount.ts';
import {
  type Compression,
  type Decompress,
  decompressed,
  originalContentType,
  uncompressedSizeOf,
} from '../values/compressed-value.ts';
import { encodeFieldAmount } from '../values/field-amounts.ts';
import { EMPTY_OBJECT, isValidObject } from '../values/json-members.ts';
import { MERGE_BYTES_MAX, mergeJson } from '../values/merge-json.ts';
import { JsonBase, MembersBase } from '../values/object-base.ts';
import { collectionTypeOf, contentTypeFor, type ObjectType } from '../values/object-types.ts';
import { createsKey, type Edit, type FieldIncrement, type Increment, type Merge, type Touch } from './edit.ts';
import type { EditRejection } from './edit-rejections.ts';
import { buildJsonWithLeaves, readFieldPatch } from './field-patch.ts';
import { type FieldPlan, incrementResultsOf, planFields } from './field-plan.ts';

/** A value with its content type and expiry time. The body may be compressed. */
export interface PlainValue {
  readonly body: Uint8Array;
  readonly contentType: string;
  readonly expiresAtMs: number | null;
}

export interface EditResult {
  /** The new value. `undefined` if the edit has removed the last entry of a hash or set. */
  readonly value: PlainValue | undefined;
  /** The number after an increment, such as `7`. After a field increment, one per field in its order, as in `8,105`. */
  readonly counter?: string | undefined;
}

/**
 * Applies an edit at the time `wallMs` to `current`, the key's live value (`undefined` if it has
 * none), or returns the reason for rejecting it.
 */
export function editValue(
  current: PlainValue | undefined,
  edit: Edit,
  wallMs: number,
  compression: Compression,
): EditResult | EditRejection {
  if (!current && !createsKey(edit)) return 'absent';
  const expiresAtMs = expiryAfterEdit(edit, current, wallMs);
  if (edit.kind === 'increment') return increment(current, edit, expiresAtMs);
  if (edit.kind !== 'touch') return editFields(current, edit, expiresAtMs, compression);
  const { body, contentType } = current as PlainValue;
  return { value: { body, contentType, expiresAtMs } };
}

/** Applies several edits in order. If one edit is rejected, all are. */
export function applyEditsInOrder(
  current: PlainValue | undefined,
  edits: readonly Edit[],
  wallMs: number,
  compression: Compression,
): EditResult | EditRejection {
  let edited: EditResult | EditRejection = { value: current };
  for (const edit of edits) if (typeof edited !== 'string') edited = editValue(edited.value, edit, wallMs, compression);
  return edited;
}

function increment(
  current: PlainValue | undefined,
  edit: Increment,
  expiresAtMs: number | null,
): EditResult | EditRejection {
  const oldAmount = current ? (edit.requiresInteger ? parseIntegerAmountBytes : parseAmountBytes)(current.body) : 0n;
  if (oldAmount === undefined) return 'no-number';
  const by = parseIncrementStep(edit, oldAmount);
  if (by === undefined) return 'out-of-range';
  const [newAmount, min, max] = [oldAmount + by, parseAmount(String(edit.min)), parseAmount(String(edit.max))];
  if (newAmount < (min ?? newAmount) || newAmount > (max ?? newAmount)) return 'out-of-bounds';
  const value = { body: bodyOfAmount(newAmount), contentType: current?.contentType ?? JSON_MEDIA, expiresAtMs };
  return { value, counter: formatAmount(newAmount) };
}

/** The amount that an increment adds. `undefined` if it, or its sum with `oldAmount`, has too many digits. */
export function parseIncrementStep({ by }: Increment, oldAmount: Amount): Amount | undefined {
  const step = parseAmount(String(by));
  return step !== undefined && isAmountInRange(step) && isAmountInRange(oldAmount + step) ? step : undefined;
}

function editFields(
  current: PlainValue | undefined,
  edit: Merge | FieldIncrement,
  expiresAtMs: number | null,
  { compress, decompress }: Compression,
): EditResult | EditRejection {
  // An edit that specifies a type comes from the Redis front end, which has its own size limits.
  if (current && !edit.type && uncompressedSizeOf(current) > MERGE_BYTES_MAX) return 'too-large';
  const type = current ? (collectionTypeOf(originalContentType(current)) ?? 'json') : (edit.type ?? 'json');
  try {
    const editedObject =
      type === 'json' ? editJson(current, edit, decompress) : editCollection(current, type, edit, decompress);
    if (typeof editedObject === 'string') return editedObject;
    const { body, counter } = editedObject;
    // A hash or set ceases to exist when its last entry is removed.
    if (type !== 'json' && body === EMPTY_OBJECT) return { value: undefined };
    if (!edit.type && body.length > MERGE_BYTES_MAX) return 'too-large';
    const contentType = current && type === 'json' ? originalContentType(current) : contentTypeFor(type);
    return { value: { ...compress({ body, contentType }), expiresAtMs }, counter };
  } catch (error) {
    if (error instanceof RangeError) return 'too-large';
    throw error;
  }
}

type EditedObject = { readonly body: Uint8Array; readonly counter: string | undefined } | EditRejection;

function editJson(current: PlainValue | undefined, edit: Merge | FieldIncrement, decompress: Decompress): EditedObject {
  if (edit.type && edit.type !== 'json') return 'no-object';
  const json = current ? decompressed(plainCopyOf(current), decompress).body : EMPTY_OBJECT;
  if (edit.kind === 'merge') {
    const body = mergeJson(json, edit.patch, edit.removeWith);
    return body ? { body, counter: undefined } : 'no-object';
  }
  if (!isValidObject(json)) return 'no-object';
  // `planFields` validates the edit, and computes its effect on each field. Eventual keys use it too, so it takes a
  // `ResolvedObject`: a value plus CRDT state. Here the CRDT state, the last two arguments, is empty.
  const plan = planFields(new ResolvedObject('json', new JsonBase(json), undefined, CrdtTable.EMPTY), edit);
  if (typeof plan === 'string') return plan;
  // Turn the increment into a merge patch of the sums. If `likes` is 7, `{"likes":1}` becomes `{"likes":8}`.
  const patch = buildJsonWithLeaves(plan.patch, incrementResultsOf(plan).map(bodyOfAmount).values());
  return { body: mergeJson(json, patch) as Uint8Array, counter: formatIncrementResults(plan) };
}

/** `parseCollectionBase` takes siblings, each with a write id and time. For a single value, any id and time will do. */
const ANY_WRITE = { dot: { store: '' as StoreId, sequence: 0 as Sequence }, timeMs: 0 };

function editCollection(
  current: PlainValue | undefined,
  type: ObjectType,
  edit: Merge | FieldIncrement,
  decompress: Decompress,
): EditedObject {
  const base = current
    ? parseCollectionBase([{ ...plainCopyOf(current), ...ANY_WRITE }], decompress)
    : MembersBase.EMPTY;
  if (typeof base === 'string') return 'no-object';
  // `base` holds the collection's current fields. As in `editJson`, the CRDT state is empty.
  const object = new ResolvedObject(type, base, undefined, CrdtTable.EMPTY);
  const plan = planFields(object, edit);
  if (typeof plan === 'string') return plan;
  // Pair each field's name (its path without the root's) with its new value, or with `undefined` to remove the field.
  // The plan has one step per field, and a step of kind `count` is an increment.
  const changes = plan.steps.map((step) => {
    const value = step.kind === 'count' ? encodeFieldAmount(type, step.sum) : (step.value ?? undefined);
    return [step.path.slice(object.root.path.length), value] as const;
  });
  return { body: base.with(new Map(changes)), counter: formatIncrementResults(plan) };
}

/** Copies field by field, because the argument may have additional fields, or getters. */
function plainCopyOf({ body, contentType, expiresAtMs }: PlainValue): PlainValue {
  return { body, contentType, expiresAtMs };
}

/** The new values of the fields that a plan increments, separated by commas. `undefined` if there are none. */
export function formatIncrementResults(plan: FieldPlan): string | undefined {
  return incrementResultsOf(plan).map(formatAmount).join() || undefined;
}

/**
 * Converts `EditResult.counter` to ASCII-only JSON for the client. For a field increment, it puts the numbers back into
 * the edit's shape: `8,105` becomes `{"likes":8,"stats":{"views":105}}`.
 */
export function formatCounterJson(edit: Edit, counter: string | undefined): string | undefined {
  if (edit.kind !== 'increment-fields' || counter === undefined) return counter;
  const json = textOfUtf8(
    buildJsonWithLeaves(readFieldPatch(edit.steps), counter.split(',').map(asciiBytesOf).values()),
  );
  return json.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/**
 * The TTL that an edit explicitly sets on a key, as an expiry time. `undefined` if the edit keeps the current TTL or
 * leaves it to the default. `isNew` is whether the edit creates the key.
 */
export function explicitExpiryOf(edit: Edit, isNew: boolean, wallMs: number): number | null | undefined {
  if (edit.kind === 'touch') return expiryOfTouch(edit, wallMs);
  return edit.ttlMs !== undefined && (isNew || edit.kind === 'merge') ? expiryFromTtl(edit.ttlMs, wallMs) : undefined;
}

/** A key's expiry time after an edit. `current` is its previous value, if any. */
export function expiryAfterEdit(
  edit: Edit,
  current: Pick<PlainValue, 'expiresAtMs'> | undefined,
  wallMs: number,
): number | null {
  const explicitExpiry = explicitExpiryOf(edit, !current, wallMs);
  if (explicitExpiry !== undefined) return explicitExpiry;
  return current
    ? current.expiresAtMs
    : expiryFromTtl(edit.kind === 'touch' ? null : (edit.defaultTtlMs ?? null), wallMs);
}

function expiryOfTouch({ ttlMs, expiresAtMs }: Touch, wallMs: number): number | null {
  return expiresAtMs === undefined ? expiryFromTtl(ttlMs, wallMs) : Math.min(expiresAtMs, TIME_MS_MAX);
}

/** The expiry time of a value with a TTL of `ttlMs` from `wallMs`. `null`, as argument and as result, means no expiry. */
export function expiryFromTtl(ttlMs: number | null, wallMs: number): number | null {
  return ttlMs === null ? null : Math.min(Math.floor(wallMs) + ttlMs, TIME_MS_MAX);
}

/** An upper bound on the number of bytes by which an edit makes a value grow. */
export function addedBytesMax(edit: Edit): number {
  if (edit.kind === 'merge') return edit.patch.length;
  // `steps` is JSON text, in which an exponent can shorten a number. At worst, a field takes 8 bytes there, as in
  // `"":1e29,`, and is stored with all 30 digits and quotes around them, which is under 5 times as long.
  if (edit.kind === 'increment-fields') return 5 * edit.steps.length;
  return edit.kind === 'increment' ? AMOUNT_LENGTH_MAX : 0;
}
