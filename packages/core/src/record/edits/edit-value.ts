// Applies an edit (a partial update) to a single value, and returns the new value. Used by strong
// namespaces, where consensus orders the writes. An edit is an increment, a merge patch, or a *touch*, which only sets
// the TTL. A *collection* is a Redis hash or set.

import type { Sequence, StoreId } from '../../base/ids.ts';
import { JSON_MEDIA } from '../../base/media-types.ts';
import { asciiBytesOf, textOfUtf8 } from '../../base/texts.ts';
import { TIME_MS_MAX } from '../causality/hybrid-clock.ts';
import { CrdtTable } from '../entries/crdt-table.ts';
import { collectionBaseOf } from '../objects/collection-base.ts';
import { ShownObject } from '../objects/shown-object.ts';
import {
  AMOUNT_LENGTH_MAX,
  type Amount,
  amountIn,
  amountOf,
  amountText,
  bodyOfAmount,
  isInRange,
  wholeAmountIn,
} from '../values/amount.ts';
import {
  type Compression,
  type Decompress,
  decompressed,
  plainBytesOf,
  typeOfValue,
} from '../values/compressed-value.ts';
import { fieldOfAmount } from '../values/field-amounts.ts';
import { EMPTY_OBJECT, isValidObject } from '../values/json-members.ts';
import { MERGE_BYTES_MAX, mergeJson } from '../values/merge-json.ts';
import { JsonBase, MembersBase } from '../values/object-base.ts';
import { collectionOf, mediaOf, type ObjectType } from '../values/object-types.ts';
import { createsKey, type Edit, type FieldIncrement, type Increment, type Merge, type Touch } from './edit.ts';
import type { EditRejection } from './edit-rejections.ts';
import { readFieldPatch, withLeaves } from './field-patch.ts';
import { type FieldPlan, planFields, sumsOf } from './field-plan.ts';

/** A value with its content type and expiry time. The body may be compressed. */
export interface PlainValue {
  readonly body: Uint8Array;
  readonly contentType: string;
  readonly expiresAtMs: number | null;
}

export interface Edited {
  /** The new value. `undefined` if the edit has removed the last entry of a hash or set. */
  readonly value: PlainValue | undefined;
  /** The resulting number of an increment. For a field increment: the resulting numbers in the order of its steps, separated by commas. */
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
): Edited | EditRejection {
  if (!current && !createsKey(edit)) return 'absent';
  const expiresAtMs = expiryAfter(edit, current, wallMs);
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
): Edited | EditRejection {
  let edited: Edited | EditRejection = { value: current };
  for (const edit of edits) if (typeof edited !== 'string') edited = editValue(edited.value, edit, wallMs, compression);
  return edited;
}

function increment(
  current: PlainValue | undefined,
  edit: Increment,
  expiresAtMs: number | null,
): Edited | EditRejection {
  // Amounts are exact decimal numbers, held as bigints.
  const oldAmount = current ? (edit.needsWhole ? wholeAmountIn : amountIn)(current.body) : 0n;
  if (oldAmount === undefined) return 'no-number';
  const by = stepOf(edit, oldAmount);
  if (by === undefined) return 'out-of-range';
  const [newAmount, min, max] = [oldAmount + by, amountOf(String(edit.min)), amountOf(String(edit.max))];
  if (newAmount < (min ?? newAmount) || newAmount > (max ?? newAmount)) return 'out-of-bounds';
  const value = { body: bodyOfAmount(newAmount), contentType: current?.contentType ?? JSON_MEDIA, expiresAtMs };
  return { value, counter: amountText(newAmount) };
}

/** The step of an increment. `undefined` if the step or its sum with `oldAmount` has too many digits. */
export function stepOf({ by }: Increment, oldAmount: Amount): Amount | undefined {
  const step = amountOf(String(by));
  return step !== undefined && isInRange(step) && isInRange(oldAmount + step) ? step : undefined;
}

function editFields(
  current: PlainValue | undefined,
  edit: Merge | FieldIncrement,
  expiresAtMs: number | null,
  { compress, decompress }: Compression,
): Edited | EditRejection {
  // An edit that specifies a type comes from the Redis front end, which has its own size limits.
  if (current && !edit.type && plainBytesOf(current) > MERGE_BYTES_MAX) return 'too-large';
  const type = current ? (collectionOf(typeOfValue(current)) ?? 'json') : (edit.type ?? 'json');
  try {
    const editedObject =
      type === 'json' ? editJson(current, edit, decompress) : editCollection(current, type, edit, decompress);
    if (typeof editedObject === 'string') return editedObject;
    const { body, counter } = editedObject;
    if (type !== 'json' && body === EMPTY_OBJECT) return { value: undefined };
    if (!edit.type && body.length > MERGE_BYTES_MAX) return 'too-large';
    const contentType = current && type === 'json' ? typeOfValue(current) : mediaOf(type);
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
  const plan = planFields(new ShownObject('json', new JsonBase(json), undefined, CrdtTable.EMPTY), edit);
  if (typeof plan === 'string') return plan;
  const patch = withLeaves(plan.patch, sumsOf(plan).map(bodyOfAmount).values());
  return { body: mergeJson(json, patch) as Uint8Array, counter: counterOf(plan) };
}

/** A placeholder write id. A single value has no concurrent versions, so the write that created it does not matter. */
const ANY_WRITE = { dot: { store: '' as StoreId, sequence: 0 as Sequence }, timeMs: 0 };

function editCollection(
  current: PlainValue | undefined,
  type: ObjectType,
  edit: Merge | FieldIncrement,
  decompress: Decompress,
): EditedObject {
  const base = current ? collectionBaseOf([{ ...plainCopyOf(current), ...ANY_WRITE }], decompress) : MembersBase.EMPTY;
  if (typeof base === 'string') return 'no-object';
  // A `ShownObject` is a stored value (`base`) with CRDT entries applied. A strong key has no such entries.
  const object = new ShownObject(type, base, undefined, CrdtTable.EMPTY);
  const plan = planFields(object, edit);
  if (typeof plan === 'string') return plan;
  // A step of kind `count` increments a field to `sum`. Other steps set or remove a field. The field's name is its path
  // without the object's prefix.
  const changes = plan.steps.map((step) => {
    const value = step.kind === 'count' ? fieldOfAmount(type, step.sum) : (step.value ?? undefined);
    return [step.path.slice(object.root.path.length), value] as const;
  });
  return { body: base.with(new Map(changes)), counter: counterOf(plan) };
}

/** Copies field by field, because the argument may have additional fields, or getters. */
function plainCopyOf({ body, contentType, expiresAtMs }: PlainValue): PlainValue {
  return { body, contentType, expiresAtMs };
}

/** The new values of the fields that a plan increments, separated by commas. `undefined` if there are none. */
export function counterOf(plan: FieldPlan): string | undefined {
  return sumsOf(plan).map(amountText).join() || undefined;
}

/** Converts `Edited.counter` to the result for the client: the number, or an object with the incremented fields, as ASCII-only JSON. */
export function countedJsonOf(edit: Edit, counter: string | undefined): string | undefined {
  if (edit.kind !== 'increment-fields' || counter === undefined) return counter;
  const json = textOfUtf8(withLeaves(readFieldPatch(edit.steps), counter.split(',').map(asciiBytesOf).values()));
  return json.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/**
 * The TTL that an edit explicitly sets on a key, as an expiry time. `undefined` if the edit keeps the current TTL or
 * leaves it to the default. `isNew` is whether the edit creates the key.
 */
export function explicitExpiryOf(edit: Edit, isNew: boolean, wallMs: number): number | null | undefined {
  if (edit.kind === 'touch') return expiryOfTouch(edit, wallMs);
  return edit.ttlMs !== undefined && (isNew || edit.kind === 'merge') ? endOf(edit.ttlMs, wallMs) : undefined;
}

/** A key's expiry time after an edit. `current` is its previous value, if any. */
export function expiryAfter(
  edit: Edit,
  current: Pick<PlainValue, 'expiresAtMs'> | undefined,
  wallMs: number,
): number | null {
  const explicitExpiry = explicitExpiryOf(edit, !current, wallMs);
  if (explicitExpiry !== undefined) return explicitExpiry;
  return current ? current.expiresAtMs : endOf(edit.kind === 'touch' ? null : (edit.defaultTtlMs ?? null), wallMs);
}

function expiryOfTouch({ ttlMs, expiresAtMs }: Touch, wallMs: number): number | null {
  return expiresAtMs === undefined ? endOf(ttlMs, wallMs) : Math.min(expiresAtMs, TIME_MS_MAX);
}

/** The expiry time of a value with a TTL of `ttlMs` from `wallMs`. `null`, as argument and as result, means no expiry. */
export function endOf(ttlMs: number | null, wallMs: number): number | null {
  return ttlMs === null ? null : Math.min(Math.floor(wallMs) + ttlMs, TIME_MS_MAX);
}

/** An upper bound on the number of bytes by which an edit makes a value grow. */
export function addedBytesMax(edit: Edit): number {
  if (edit.kind === 'merge') return edit.patch.length;
  // The shortest step, `"":1e29,`, can become a number of 30 digits in quotes.
  if (edit.kind === 'increment-fields') return 5 * edit.steps.length;
  return edit.kind === 'increment' ? AMOUNT_LENGTH_MAX : 0;
}
