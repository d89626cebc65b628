import { bytes, flag, list, nullable, text, tuple, type ValueOf, whole } from '../../base/shape.ts';
import type { ObjectType } from '../values/object-types.ts';
import type { Edit } from './edit.ts';

/** An edit on the wire (`edit-entries.ts`). */
export const sentEdit = tuple(
  { kind: text<Edit['kind']>(16) },
  { by: text(64) },
  // The lowest allowed result of an increment. A merge has its `removeWith` here.
  { min: nullable(text(32)) },
  { max: nullable(text(32)) },
  // `null` is for ever.
  { ttlMs: nullable(whole) },
  // The patch of a merge, or the steps of an increment of fields.
  { json: nullable(bytes) },
);
export type SentEdit = ValueOf<typeof sentEdit>;
/** A TTL that may be left out: no entry, `null` for ever, or milliseconds. */
const optionalTtl = list(nullable(whole), 1);
/** An edit with all its options. */
export const detailedEdit = tuple(
  { edit: sentEdit },
  { ttlMs: optionalTtl },
  { defaultTtlMs: optionalTtl },
  // Only a touch sets it.
  { expiresAtMs: nullable(whole) },
  { type: nullable(text<ObjectType>(8)) },
  // A merge may create the key, or the number of an increment must be an integer.
  { isFlagged: flag },
);
export type DetailedEdit = ValueOf<typeof detailedEdit>;
