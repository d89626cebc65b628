// Compares entity tags to decide which of two responses for a key is older. A long poll needs this,
// because its tag may come from another replica.
// An eventual key's tag starts with its writes: `k3x95~` is write 5 of the store whose id ends in `k3x9`. A part of the
// signed context follows.

import type { StoreId } from '../../base/ids.ts';
import type { Context } from '../../record/causality/context.ts';
import { storesIn } from '../../record/causality/version-vector.ts';

/** A tag identifies a store by this many characters from the end of the store id, which are random. */
const ID_LENGTH = 4;
/** The tag of a strong key. Its version numbers (first group) are comparable only if the second group is equal. */
const REGISTER_TAG = /^v(\d+)\.([^~]+)$/;

/**
 * The first part of a record's tag: the last write per store that the client has seen, each followed by `~`.
 * `extraDot` is a further write that the client has seen, apart from those in `vector`.
 */
export function formatWritesForTag({ vector, extraDot }: Context): string {
  let text = extraDot ? formatWrite(extraDot.store, extraDot.sequence) : '';
  // A record merged during a read has its stores in arbitrary order, but must get the same tag as when it is stored.
  for (const store of storesIn(vector)) text += formatWrite(store, vector.get(store) as number);
  return text;
}

function formatWrite(store: StoreId, sequence: number): string {
  return `${store.slice(-ID_LENGTH)}${sequence.toString(36)}~`;
}

/**
 * Whether the response with `tag` lacks a write that the response with `other` had. If so, either its replica is
 * behind, or the key has since been deleted and garbage-collected. To find out which, the caller must check whether the
 * replica is up to date. Returns `false` for tags that cannot be compared.
 */
export function lacksWriteOf(tag: string, other: string): boolean {
  const [register, otherRegister] = [REGISTER_TAG.exec(tag), REGISTER_TAG.exec(other)];
  if (register) return register[2] === otherRegister?.[2] && Number(register[1]) < Number(otherRegister?.[1]);
  const writes = parseWrites(tag);
  return parseWrites(other).some(
    ([store, sequence]) => !writes.some(([tagStore, tagSequence]) => tagStore === store && tagSequence >= sequence),
  );
}

function parseWrites(tag: string): readonly (readonly [store: string, sequence: number])[] {
  const writes = tag.split('~').slice(0, -1);
  return writes.map((text) => [text.slice(0, ID_LENGTH), Number.parseInt(text.slice(ID_LENGTH), 36)]);
}

/**
 * Whether the response with `tag` still shows a value that had already expired in the response with `other`, because
 * its replica's clock is behind. `valueCount` is the number of values in the response with `tag`.
 * Once a value has expired, the number of live values is appended to a record's tag. `version` is the part before it.
 * So the result is true if `other` is `<version>.1`, `tag` is `<version>`, and `valueCount` is 2.
 */
export function showsValueExpiredIn(tag: string, valueCount: number, other: string): boolean {
  const [, version, liveValueCount] = /^(.*~[^~.]+)\.(\d+)$/.exec(other) ?? [];
  return (
    version !== undefined && (tag === version || tag.startsWith(`${version}.`)) && valueCount > Number(liveValueCount)
  );
}
