// Writes hashes and sets as release 0.3.0 does. Nodes do so only until the upgrade from that release is finished.

import { amountOf, amountText, isWhole } from '../edits/amount.ts';
import type { Edit } from '../edits/edit.ts';
import { readFieldPatch } from '../edits/field-patch.ts';
import { JsonError } from '../json/scanner.ts';
import { membersOfCollection } from '../objects/collection-base.ts';
import { binaryOfQuoted } from '../objects/collection-text.ts';
import { type Collection, collectionOf } from '../objects/object-types.ts';
import type { TypedBytes } from '../wire/packed-value.ts';
import { textOfUtf8 } from '../wire/texts.ts';
import { setMembers, valueOfFieldMap } from './collections.ts';
import { FieldMap } from './field-map.ts';

/** Converts a whole hash or set, which must not be packed. A value that only has the content type of one stays as it is. */
export function releasedFormOf(value: TypedBytes): TypedBytes {
  const type = collectionOf(value.contentType) as Collection;
  try {
    return valueOfFieldMap(type, setMembers(type, new FieldMap(), membersOfCollection(value.body)));
  } catch (error) {
    if (error instanceof JsonError || error instanceof RangeError) return value;
    throw error;
  }
}

/** Applies edits that the Redis port has made for a collection, and has checked. Fractions are set, because that release cannot add them. */
export function editFieldMap(type: Collection, map: FieldMap, edits: readonly Edit[]): FieldMap {
  for (const edit of edits) {
    if (edit.kind === 'merge')
      setMembers(type, map, readFieldPatch(edit.patch) as ReadonlyMap<string, Uint8Array | null>);
    if (edit.kind !== 'increment-fields') continue;
    for (const [quoted, step] of readFieldPatch(edit.steps)) {
      const name = binaryOfQuoted(quoted);
      const held = map.get(name) ?? '0';
      const by = amountOf(textOfUtf8(step as Uint8Array)) ?? 0n;
      if (isWhole(by) && /^-?[0-9]+$/.test(held)) map.count(name, BigInt(amountText(by)));
      else map.set(name, amountText((amountOf(held) ?? 0n) + by));
    }
  }
  return map;
}
