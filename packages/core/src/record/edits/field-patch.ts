// Parses the fields that a merge or a field increment addresses into a tree.

import { JSON_DEPTH_MAX, JsonError, JsonScanner } from '../../base/json/scanner.ts';
import { readObject, readQuotedName, readValue, serializeMembers } from '../values/json-members.ts';
import { removesField } from '../values/merge-json.ts';
import type { QuotedName } from '../values/paths.ts';

/** Each member is a nested patch, the JSON of any other value, or `null` for a removal. */
export type FieldPatch = ReadonlyMap<QuotedName, FieldPatch | Uint8Array | null>;

const BRACE_OPEN = 0x7b;

/** @throws JsonError if `json` is not an object, RangeError if it has more than `fieldsMax` members, counting nested ones */
export function readFieldPatch(
  json: Uint8Array,
  fieldsMax = Number.POSITIVE_INFINITY,
  removeWith?: string,
): FieldPatch {
  const scanner = new JsonScanner(json);
  let fields = 0;
  const readPatch = (depth: number): FieldPatch => {
    if (depth > JSON_DEPTH_MAX) throw new JsonError(`is nested more than ${JSON_DEPTH_MAX} levels deep`);
    const patch = new Map<QuotedName, FieldPatch | Uint8Array | null>();
    readObject(scanner, () => {
      if (++fields > fieldsMax)
        throw new RangeError(`the JSON patch has more than ${fieldsMax} fields; split it into smaller patches`);
      const name = readQuotedName(scanner);
      const member = scanner.peek() === BRACE_OPEN ? readPatch(depth + 1) : readValue(scanner);
      patch.set(name, member instanceof Uint8Array && removesField(member, removeWith) ? null : member);
    });
    return patch;
  };
  const patch = readPatch(1);
  scanner.expectEnd();
  return patch;
}

/** Builds a JSON object with the structure of `patch`, whose leaves are replaced, in order, by `leaves`. */
export function buildJsonWithLeaves(patch: FieldPatch, leaves: Iterator<Uint8Array>): Uint8Array {
  const members = [...patch].map(
    ([name, member]) =>
      [name, member instanceof Map ? buildJsonWithLeaves(member, leaves) : leaves.next().value] as const,
  );
  return serializeMembers(members);
}
