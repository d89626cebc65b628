// The reasons why an edit (a partial update) can be rejected, and the corresponding client errors.

import { MeridianError } from '../../base/errors.ts';
import { AMOUNT_DIGITS_MAX } from '../values/amount.ts';
import { MERGE_BYTES_MAX, PATCH_FIELDS_MAX } from '../values/merge-json.ts';

/** The maximum number of entries to which an edit may grow a hash or set. Concurrent additions in several regions can exceed it. */
export const COLLECTION_ENTRIES_MAX = 10_000;

/**
 * The reasons to reject an edit:
 * - `absent`: the key has no value whose TTL or fields could be changed.
 * - `no-number`, `no-object`: an increment needs a number, and a change of fields needs a JSON object.
 * - `no-entry`: a hash accepts only strings, and a set only `true`.
 * - `out-of-bounds`: the result of an increment would be outside the requested bounds.
 * - `out-of-range`: the step or the result of an increment has too many digits.
 * - `too-large`: a merge exceeds `MERGE_BYTES_MAX` or `PATCH_FIELDS_MAX`.
 * - `too-deep`: a field is nested too deeply in a large value (`SCANNED_BYTES_MAX`).
 * - `too-many-entries`: a hash or set would exceed `COLLECTION_ENTRIES_MAX`.
 */
const EDIT_REJECTIONS = [
  'absent',
  'no-number',
  'no-object',
  'no-entry',
  'out-of-bounds',
  'out-of-range',
  'too-large',
  'too-deep',
  'too-many-entries',
] as const;
export type EditRejection = (typeof EDIT_REJECTIONS)[number];

export function isEditRejection(kind: string): kind is EditRejection {
  return (EDIT_REJECTIONS as readonly string[]).includes(kind);
}

/** The client error for a rejected edit. `value` is the current number, if an increment was out of bounds. */
export function editRejectionError(rejection: EditRejection, key: string, value?: string): MeridianError {
  switch (rejection) {
    case 'absent':
      return new MeridianError(
        'KEY_NOT_FOUND',
        'The key has no value to change. Nothing was written. Create the key first.',
        { key },
      );
    case 'no-number':
      return wrongType(
        'An increment needs a number, but the value or one of the named fields holds something else',
        key,
      );
    case 'no-object':
      return wrongType(
        'The value is not a JSON object, so it has no fields to change. Replace the whole value instead',
        key,
      );
    case 'no-entry':
      return wrongType(
        'The value is a hash or a set. A hash field must be a string, a set member must be true, and null removes an entry',
        key,
      );
    case 'out-of-bounds':
      return new MeridianError(
        'CONDITION_FAILED',
        'The result of the increment would be below the requested minimum or above the requested maximum. Nothing was written.',
        value === undefined ? { key } : { key, value },
      );
    case 'out-of-range': {
      const detail = `A counter and the amount added to it may have at most ${AMOUNT_DIGITS_MAX} digits before the decimal point. Nothing was written.`;
      return new MeridianError('CONDITION_FAILED', detail, { key });
    }
    case 'too-large': {
      const detail = `Fields can be changed in values of up to ${MERGE_BYTES_MAX / 1024 ** 2} MiB, before and after the change, and up to ${PATCH_FIELDS_MAX} fields at once. Nothing was written. Instead, read the value, change it, and write it back whole, with the causal context that the read returned.`;
      return new MeridianError('VALUE_TOO_LARGE', detail, { key, bytesMax: MERGE_BYTES_MAX });
    }
    case 'too-deep': {
      const detail =
        'The field is nested too deeply for a value of this size. Nothing was written. Instead, read the value, change it, and write it back whole, with the causal context that the read returned.';
      return new MeridianError('VALUE_TOO_LARGE', detail, { key });
    }
    case 'too-many-entries': {
      const detail = `A hash or a set may have at most ${COLLECTION_ENTRIES_MAX} entries. Nothing was written. Spread them over several keys.`;
      return new MeridianError('VALUE_TOO_LARGE', detail, { key });
    }
  }
}

function wrongType(sentence: string, key: string): MeridianError {
  return new MeridianError('WRONG_TYPE', `${sentence}. Nothing was written.`, { key });
}
