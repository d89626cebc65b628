// Converts between today's hashes and sets, which are JSON objects, and the `FieldMap`s that release 0.3.0 stores.

import type { Dot } from '../causality/dot.ts';
import type { VersionVector } from '../causality/version-vector.ts';
import { binaryOfQuoted, entryOfJson, jsonOfEntry, quotedOfBinary } from '../objects/collection-text.ts';
import type { Members } from '../objects/object-base.ts';
import { type Collection, RELEASED_COLLECTION_MEDIA } from '../objects/object-types.ts';
import type { QuotedName } from '../objects/paths.ts';
import { completed } from '../steps.ts';
import { type TypedBytes, type Unpack, unpacked } from '../wire/packed-value.ts';
import { asciiBytesOf, binaryOfBytes } from '../wire/texts.ts';
import { FieldMap } from './field-map.ts';

/**
 * Merges the concurrent versions of a collection. `vector` is that of their record, and is needed only to write the next version.
 * @throws as `FieldMap.merged`
 */
export function fieldMapOf(
  versions: readonly (TypedBytes & { readonly dot: Dot; readonly timeMs: number })[],
  vector: VersionVector,
  unpack: Unpack,
): FieldMap {
  const texts = versions.map((version) => ({
    text: binaryOfBytes(unpacked(version, unpack).body),
    write: { ...version.dot, timeMs: version.timeMs },
  }));
  return completed(FieldMap.merged(texts, vector));
}

export function membersOfFieldMap(type: Collection, map: FieldMap): Members {
  return new Map(map.names().map((name) => [quotedOfBinary(name), jsonOfEntry(type, map.get(name) as string)]));
}

/** Sets or removes entries of a map. */
export function setMembers(
  type: Collection,
  map: FieldMap,
  members: Iterable<readonly [QuotedName, Uint8Array | null]>,
): FieldMap {
  for (const [name, json] of members) {
    if (json) map.set(binaryOfQuoted(name), entryOfJson(type, json));
    else map.delete(binaryOfQuoted(name));
  }
  return map;
}

/** The value that release 0.3.0 would store for a collection. */
export function valueOfFieldMap(type: Collection, map: FieldMap): TypedBytes {
  const text = completed(map.text(Number.POSITIVE_INFINITY)) as string;
  return { body: asciiBytesOf(text), contentType: RELEASED_COLLECTION_MEDIA[type] };
}
