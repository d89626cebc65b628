// Compares the versions of watch events and writes.

import { ByteReader } from '../../../core/src/base/bytes.ts';
import { payloadOf } from '../session.ts';

/** The fields that identify the version of an event or a write. Only strong namespaces have a `version`. */
export interface Versioned {
  readonly context: string;
  readonly version?: number | undefined;
}

/** Whether `one` includes all writes to the key that `other` includes. */
export function includes(one: Versioned, other: Versioned): boolean {
  if (one.version !== undefined) return Number(one.version) >= Math.max(0, ...writesIn(other.context).values());
  if (one.context === other.context) return true;
  const own = writesIn(one.context);
  return [...writesIn(other.context)].every(([store, sequence]) => sequence <= (own.get(store) ?? 0));
}

/** Decodes a context into a version vector. A context starts with the latest write of each store, optionally followed by one more write. */
function writesIn(context: string): ReadonlyMap<string, number> {
  const reader = new ByteReader(payloadOf(context));
  const writes = new Map<string, number>();
  for (let left = reader.count(); left > 0; left--) writes.set(reader.shortText(), reader.varint());
  if (reader.isAtEnd) return writes;
  const store = reader.shortText();
  return writes.set(store, Math.max(reader.varint(), writes.get(store) ?? 0));
}
