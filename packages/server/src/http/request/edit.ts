// Converts the body of a partial update (increment, merge or TTL change) to an `Edit`.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import type { Edit } from '@meridian/core/record/edits/edit';
import { inTimeSlices } from '../../admission/time-slices.ts';
import { checkFieldIncrements, parseIncrementAmount } from './steps.ts';

const BRACE_OPEN = 0x7b;

/** A partial update that was validated against its schema. */
export interface EditRequestBody {
  /** The raw JSON, so that an increment keeps its precision. */
  readonly increment?: Buffer;
  readonly min?: number;
  readonly max?: number;
  /** In seconds. `null` removes the expiry. */
  readonly ttl?: number | null | undefined;
  /** The raw JSON. */
  readonly merge?: Buffer;
  /** A string that removes a field when it is the field's value in `merge`. It takes the place of `null`. */
  readonly removeWith?: string;
  /** Whether a merge may create a key that has no value. */
  readonly create?: boolean | undefined;
}

/**
 * The single change that a request specifies. Increments of many fields are validated in time slices, interleaved with
 * other requests.
 * @throws INVALID_BODY, VALUE_TOO_LARGE
 */
export function parseEdit(body: EditRequestBody, valueBytesMax: number): Edit | Promise<Edit> {
  const { increment, min, max, merge, create } = body;
  if (body.removeWith !== undefined && merge === undefined)
    throw invalidBody('"removeWith" can only be used with a "merge".');
  if (increment !== undefined) {
    if (merge !== undefined)
      throw invalidBody(
        '"increment" and "merge" are two changes. Send each in a request of its own, or both in a transaction if they must happen together.',
      );
    if (create === false)
      throw invalidBody(
        'An "increment" always creates a key that is missing, so "create": false is not allowed. To increment only an existing value, use "If-Match: *" in a strong namespace.',
      );
    if (increment[0] === BRACE_OPEN) return inTimeSlices(parseFieldIncrement(increment, body, valueBytesMax));
    if (min !== undefined && max !== undefined && min > max) throw invalidBody('"min" must not be above "max".');
    return { kind: 'increment', by: parseIncrementAmount(increment), min, max, ttlMs: ttlMsOf(body) };
  }
  if (min !== undefined || max !== undefined)
    throw invalidBody('"min" and "max" can only be used with an "increment".');
  if (merge !== undefined) return parseMerge(merge, body, valueBytesMax);
  if (create !== undefined)
    throw invalidBody(
      '"create" can only be used with a "merge". A "ttl" alone changes the TTL of a value that exists.',
    );
  const ttlMs = ttlMsOf(body);
  if (ttlMs === undefined) throw invalidBody('The body must have an "increment", a "ttl" or a "merge".');
  // A touch changes only the TTL.
  return { kind: 'touch', ttlMs };
}

/** `steps` is a JSON object with the amount to add to each field. */
function* parseFieldIncrement(steps: Buffer, body: EditRequestBody, valueBytesMax: number): Generator<void, Edit> {
  if (body.min !== undefined || body.max !== undefined)
    throw invalidBody(
      '"min" and "max" apply only to a key whose value is a number, not to fields. Keep a number with bounds in a key of its own.',
    );
  checkSize('increment', steps, valueBytesMax);
  yield* checkFieldIncrements(steps);
  return { kind: 'increment-fields', steps, ttlMs: ttlMsOf(body) };
}

function parseMerge(patch: Buffer, body: EditRequestBody, valueBytesMax: number): Edit {
  if (patch[0] !== BRACE_OPEN)
    throw invalidBody('A merge must be a JSON object with the fields to change. To replace the whole value, use PUT.');
  checkSize('merge', patch, valueBytesMax);
  // `"create": false` becomes `undefined`. A retry that omits the option then counts as the same request under its
  // idempotency key.
  return { kind: 'merge', patch, removeWith: body.removeWith, create: body.create || undefined, ttlMs: ttlMsOf(body) };
}

function ttlMsOf({ ttl }: EditRequestBody): number | null | undefined {
  return typeof ttl === 'number' ? ttl * 1000 : ttl;
}

function checkSize(change: string, json: Buffer, valueBytesMax: number): void {
  if (json.length <= valueBytesMax) return;
  const detail = `The ${change} has ${json.length} bytes, but a value may have at most ${valueBytesMax}.`;
  throw new MeridianError('VALUE_TOO_LARGE', detail, { bytes: json.length, bytesMax: valueBytesMax });
}
