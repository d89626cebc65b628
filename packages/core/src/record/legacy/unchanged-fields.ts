// A put writes a whole object, and does not say which fields its client modified. To resolve it against a concurrent
// partial update, readers compare each field of the put with the content that the put's client had read. A put written
// by release 0.4.0 does not record what it had seen, so this file estimates that content, as that release did.

import type { FieldEntry } from '../entries/crdt-entry.ts';
import { digestOfJson, NO_DIGEST } from '../values/digests.ts';
import { isObject } from '../values/json-members.ts';

/**
 * Estimates what the client of a 0.4.0 put had read in a field, from a concurrent change (CRDT entry) of that field.
 * Returns a digest of that content. Each change records a digest of the field's previous content.
 * - The change set `status` from `new` to `paid`. The client presumably read the previous content, `new`.
 * - A retry then set `paid` again, so the retry's previous content is `paid`. The estimate must remain `new`, which is
 *   the last different digest among the field's `earlier` changes.
 * A change that 0.4.0 itself wrote is not checked for such repeats. It is recognized by its missing `incarnation`, a
 * field that later releases always set.
 */
export function estimatedReadDigest({ incarnation, previousDigest, value, earlier }: FieldEntry): number {
  if (!incarnation || !isRepeat(previousDigest, value)) return previousDigest;
  return earlier.findLast((one) => one.previousDigest !== previousDigest)?.previousDigest ?? previousDigest;
}

/**
 * Whether a change is a *repeat*, which is treated as having seen the same content as the change before it.
 * `digestBefore` is `NO_DIGEST` if the field was absent, and `value` is `null` for a removal. There are two cases:
 * - It writes the same value again, as a retry does. Otherwise a concurrent put that has left the
 * field unchanged would seem to have changed it.
 * - It creates a new object in place of a removed field. Otherwise the new object would be merged with
 * the old object, if a concurrent put has that.
 */
function isRepeat(digestBefore: number, value: FieldEntry['value']): boolean {
  return digestBefore === NO_DIGEST ? !value || isObject(value) : digestBefore === digestOfJson(value ?? undefined);
}
