// A put of release 0.4.0 does not record what it had seen. So readers guess which fields it has left alone, as that release did.

import type { FieldEntry } from '../entries/crdt-entry.ts';
import { digestOfJson, NO_DIGEST } from '../values/digests.ts';
import { isObject } from '../values/json-members.ts';

/** What a put of 0.4.0 has in a field if it has left it alone. */
export function estimatedReadDigest({ incarnation, was, value, earlier }: FieldEntry): number {
  if (!incarnation || !isRepeat(was, value)) return was;
  return earlier.findLast((one) => one.was !== was)?.was ?? was;
}

/**
 * Whether a change counts as having found what the one before it found:
 * - It writes the same again, as a retry does. Otherwise a concurrent put that has left the field alone would seem to have changed it.
 * - It makes a new object in place of a removed field. Otherwise that would be joined with the old object, if a concurrent put has it.
 */
function isRepeat(found: number, value: FieldEntry['value']): boolean {
  return found === NO_DIGEST ? !value || isObject(value) : found === digestOfJson(value ?? undefined);
}
