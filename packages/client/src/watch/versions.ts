// Compares the versions of a key, so that a watch can drop outdated events, and a mirror (an in-memory copy of watched
// keys) can tell whether it has received a write.

import { ByteReader } from '../../../core/src/base/bytes.ts';
import { payloadOf } from '../requests/session.ts';

/** The fields that identify the version of an event or a write. Only strong namespaces have a `version`. */
export interface Versioned {
  readonly context: string;
  readonly version?: number | undefined;
}

/** Whether `one` includes all writes to the key that `other` includes. */
export function includes(one: Versioned, other: Versioned): boolean {
  // Strong key: the highest number in a context is the key's version. Eventual key: compare the version vectors.
  if (one.version !== undefined)
    return Number(one.version) >= Math.max(0, ...decodeVersionVector(other.context).values());
  if (one.context === other.context) return true;
  const oneVector = decodeVersionVector(one.context);
  return [...decodeVersionVector(other.context)].every(([store, sequence]) => sequence <= (oneVector.get(store) ?? 0));
}

/**
 * Decodes a context into a version vector. A context encodes a list of (store id, latest sequence number). One more
 * such pair may follow, for the client's own write, and is merged into the result.
 */
function decodeVersionVector(context: string): ReadonlyMap<string, number> {
  const reader = new ByteReader(payloadOf(context));
  const writes = new Map<string, number>();
  for (let left = reader.count(); left > 0; left--) writes.set(reader.shortText(), reader.varint());
  if (reader.isAtEnd) return writes;
  const store = reader.shortText();
  return writes.set(store, Math.max(reader.varint(), writes.get(store) ?? 0));
}
