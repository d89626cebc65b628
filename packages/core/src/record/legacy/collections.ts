// Reads the `FieldMap`s in which release 0.3.0 stored hashes and sets, as the members of a JSON object.

import { runToCompletion } from '../../base/coroutine.ts';
import { binaryOfBytes } from '../../base/texts.ts';
import type { Dot } from '../causality/dot.ts';
import { binaryToJsonString, entryValueToJson } from '../values/collection-text.ts';
import { type Decompress, decompressed, type TypedBytes } from '../values/compressed-value.ts';
import type { ObjectMembers } from '../values/object-base.ts';
import type { Collection } from '../values/object-types.ts';
import { FieldMap } from './field-map.ts';

/**
 * Merges the concurrent versions of a collection.
 * @throws the same errors as `FieldMap.merged`
 */
export function mergeLegacyVersions(
  versions: readonly (TypedBytes & { readonly dot: Dot; readonly timeMs: number })[],
  decompress: Decompress,
): FieldMap {
  const texts = versions.map((version) => ({
    text: binaryOfBytes(decompressed(version, decompress).body),
    write: { ...version.dot, timeMs: version.timeMs },
  }));
  return runToCompletion(FieldMap.merged(texts));
}

export function membersOfFieldMap(type: Collection, map: FieldMap): ObjectMembers {
  return new Map(
    map.names().map((name) => [binaryToJsonString(name), entryValueToJson(type, map.get(name) as string)]),
  );
}
