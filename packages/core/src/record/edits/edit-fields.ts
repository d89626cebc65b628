import { bytes, flag, list, nullable, text, tuple, type ValueOf, wholeNumber } from '../../base/shape.ts';
import { AMOUNT_LENGTH_MAX } from '../values/amount.ts';
import type { ObjectType } from '../values/object-types.ts';
import type { Edit } from './edit.ts';

/**
 * The wire shape of an edit (a partial update): an increment, a merge patch, or a *touch*, which only sets the TTL.
 * `protocol/edit-entries.ts` converts edits to and from this shape.
 */
export const wireEdit = tuple(
  { kind: text<Edit['kind']>(16) },
  // The amount that an increment adds.
  { by: text(AMOUNT_LENGTH_MAX) },
  // The lowest allowed result of an increment. For a merge, the string that removes a field (`removeWith`).
  { min: nullable(text(32)) },
  { max: nullable(text(32)) },
  // `null` means no expiry.
  { ttlMs: nullable(wholeNumber) },
  // The patch of a merge, or the steps of an increment of fields.
  { json: nullable(bytes) },
);
export type WireEdit = ValueOf<typeof wireEdit>;
/** An optional TTL: an empty list if unset, `null` for no expiry, or milliseconds. */
const optionalTtl = list(nullable(wholeNumber), 1);
/** An edit with all its options. */
export const detailedEdit = tuple(
  { edit: wireEdit },
  { ttlMs: optionalTtl },
  { defaultTtlMs: optionalTtl },
  // Set only by a touch.
  { expiresAtMs: nullable(wholeNumber) },
  { type: nullable(text<ObjectType>(8)) },
  // For a merge: it may create the key. For an increment: the number must be an integer.
  { isFlagged: flag },
);
export type DetailedEdit = ValueOf<typeof detailedEdit>;
