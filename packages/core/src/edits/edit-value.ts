import { TIME_MS_MAX } from '../causality/hybrid-clock.ts';
import { type Packing, plainBytesOf, unpacked } from '../wire/packed-value.ts';
import type { Edit, Increment, Merge } from './edit.ts';
import { MERGE_BYTES_MAX, mergeJson } from './merge-json.ts';
import { bodyOfNumber, NUMBER_BYTES_MAX, wholeNumberIn } from './whole-number.ts';

/** A value with its lifetime. It may be packed. */
export interface PlainValue {
  readonly body: Uint8Array;
  readonly contentType: string;
  readonly expiresAtMs: number | null;
}

/**
 * Why nothing is changed. `absent`: there is no value. `out-of-bounds`: the number would leave its bounds, or become too long.
 * `too-large`: for a merge (`MERGE_BYTES_MAX`, `PATCH_FIELDS_MAX`).
 */
export const EDIT_REFUSALS = ['absent', 'no-number', 'no-object', 'out-of-bounds', 'too-large'] as const;
export type EditRefusal = (typeof EDIT_REFUSALS)[number];

export type Edited =
  | { readonly value: PlainValue; readonly refusal?: undefined }
  | { readonly refusal: EditRefusal; readonly value?: undefined };

/** Applies a change to the live value of a key; `undefined` if it has none. `wallMs` is the time of the change. */
export function editValue(current: PlainValue | undefined, edit: Edit, wallMs: number, packing: Packing): Edited {
  if (edit.kind === 'increment') return increment(current, edit, wallMs);
  if (!current) return { refusal: 'absent' };
  if (edit.kind === 'merge') return merge(current, edit, packing);
  return { value: { body: current.body, contentType: current.contentType, expiresAtMs: endOf(edit.ttlMs, wallMs) } };
}

function increment(current: PlainValue | undefined, { by, min, max, ttlMs = null }: Increment, wallMs: number): Edited {
  const before = current ? wholeNumberIn(current.body) : 0n;
  if (before === undefined) return { refusal: 'no-number' };
  const after = before + BigInt(by);
  const body = bodyOfNumber(after);
  const isWithin = (min === undefined || after >= min) && (max === undefined || after <= max);
  if (!isWithin || wholeNumberIn(body) === undefined) return { refusal: 'out-of-bounds' };
  if (current) return { value: withBody(current, body) };
  return { value: { body, contentType: 'application/json', expiresAtMs: endOf(ttlMs, wallMs) } };
}

function merge(current: PlainValue, { patch }: Merge, { pack, unpack }: Packing): Edited {
  if (Math.max(plainBytesOf(current), patch.length) > MERGE_BYTES_MAX) return { refusal: 'too-large' };
  const plain = unpacked(withBody(current, current.body), unpack);
  try {
    const body = mergeJson(plain.body, patch);
    if (!body) return { refusal: 'no-object' };
    return { value: { ...pack({ body, contentType: plain.contentType }), expiresAtMs: plain.expiresAtMs } };
  } catch (error) {
    if (error instanceof RangeError) return { refusal: 'too-large' };
    throw error;
  }
}

/** `current` can have more fields than these, or getters. */
function withBody({ contentType, expiresAtMs }: PlainValue, body: Uint8Array): PlainValue {
  return { body, contentType, expiresAtMs };
}

/** When a lifetime ends that begins at `wallMs`. `null`: never. */
export function endOf(ttlMs: number | null, wallMs: number): number | null {
  return ttlMs === null ? null : Math.min(Math.floor(wallMs) + ttlMs, TIME_MS_MAX);
}

/** The most that a change can add to the bytes of a value. */
export function addedBytesMax(edit: Edit): number {
  if (edit.kind === 'merge') return edit.patch.length;
  return edit.kind === 'increment' ? NUMBER_BYTES_MAX : 0;
}
