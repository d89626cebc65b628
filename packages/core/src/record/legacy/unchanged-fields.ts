// A put written by release 0.4.0 does not record what it had seen. So readers estimate which fields it
// has left unchanged, as that release did.

import type { FieldEntry } from '../entries/crdt-entry.ts';
import { digestOfJson, NO_DIGEST } from '../values/digests.ts';
import { isObject } from '../values/json-members.ts';

/** The digest of the content that a 0.4.0 put has in this field if it has left the field unchanged. */
export function estimatedReadDigest({ incarnation, was, value, earlier }: FieldEntry): number {
  if (!incarnation || !isRepeat(was, value)) return was;
  return earlier.findLast((one) => one.was !== was)?.was ?? was;
}

/**
 * Whether a change is treated as having seen the same content as the change before it:
 * - It writes the same value again, as a retry does. Otherwise a concurrent put that has left the
 * field unchanged would seem to have changed it.
 * - It creates a new object in place of a removed field. Otherwise the new object would be merged with
 * the old object, if a concurrent put has that.
 */
function isRepeat(found: number, value: FieldEntry['value']): boolean {
  return found === NO_DIGEST ? !value || isObject(value) : found === digestOfJson(value ?? undefined);
}
