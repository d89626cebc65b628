// Computes the changes that an `update` callback made to an object, as a merge patch (RFC 7396), so that only the
// changed fields are written. `hasFields` tests whether a value is an object with fields.

import { jsonText } from '../arguments/json-text.ts';
import type { Digits } from '../json/digits.ts';
import { parseExact } from '../json/exact-json.ts';
import { copyIfPlainJson } from '../json/plain-copy.ts';
import { randomHex } from '../runtime/runtimes.ts';
import { hasFields } from './increments.ts';

export type Fields = Readonly<Record<string, unknown>>;

/**
 * Copies an object as it would be stored in JSON, with numbers at full precision. Returns `undefined` for a non-object.
 * @throws like `jsonText`
 */
export function storedFields(value: unknown, digits: Digits | undefined): Fields | undefined {
  if (!hasFields(value)) return undefined;
  const stored = (digits ? undefined : copyIfPlainJson(value)) ?? parseExact(jsonText(value, digits, true));
  return hasFields(stored) ? stored : undefined;
}

/** The request fields that describe a merge. */
export interface FieldChanges {
  readonly merge: object;
  /** The string that marks a removed field in `merge`, so that `null` can be an ordinary value. */
  readonly removeWith?: string;
}

/**
 * The merge that turns `before` into `after`. Unless a field becomes `null`, this is a plain merge patch.
 */
export function changesBetween(before: Fields, after: Fields): FieldChanges {
  // Removals are first marked with a random string, to tell them from fields that are set to `null`.
  const removeWith = randomHex(12);
  const merge = difference(before, after, removeWith);
  if (setsNull(merge)) return { merge, removeWith };
  // No field becomes `null`, so removals, if there are any, can use the standard marker `null` instead.
  return { merge: JSON.stringify(merge).includes(removeWith) ? difference(before, after, null) : merge };
}

function difference(before: Fields, after: Fields, removalMarker: string | null): Fields {
  const patch: [string, unknown][] = [];
  for (const name of Object.keys(before)) if (!Object.hasOwn(after, name)) patch.push([name, removalMarker]);
  for (const [name, newValue] of Object.entries(after)) {
    const oldValue = fieldOf(before, name);
    if (isSame(oldValue, newValue)) continue;
    patch.push([
      name,
      hasFields(newValue) ? difference(hasFields(oldValue) ? oldValue : {}, newValue, removalMarker) : newValue,
    ]);
  }
  return Object.fromEntries(patch);
}

function setsNull(patch: unknown): boolean {
  return patch === null || (hasFields(patch) && Object.values(patch).some(setsNull));
}

/**
 * Whether a merge would replace data that only this sibling has. A merge changes all siblings, but the
 * `update` callback saw only the winner: the sibling that a read returns as the key's value.
 * For example, the winner is `{ a: 1 }` and the sibling `{ a: 2 }`. The patch `{ a: 3 }` overwrites the unseen 2.
 */
export function overwritesSibling(patch: unknown, winner: unknown, sibling: unknown): boolean {
  if (sibling === undefined || isSame(winner, sibling)) return false;
  if (!hasFields(patch) || !hasFields(sibling)) return true;
  return Object.entries(patch).some(([name, fieldPatch]) =>
    overwritesSibling(fieldPatch, fieldOf(winner, name), fieldOf(sibling, name)),
  );
}

function fieldOf(value: unknown, name: string): unknown {
  return hasFields(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}

/** Deep equality, ignoring field order. */
function isSame(one: unknown, other: unknown): boolean {
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) return one === other;
  if (Array.isArray(one))
    return Array.isArray(other) && one.length === other.length && one.every((item, at) => isSame(item, other[at]));
  // `parseExact` may return a number as an object with `rawJSON`, for which `hasFields` is false. Such a number never
  // equals an ordinary object with a field of that name.
  if (Array.isArray(other) || ('rawJSON' in one && hasFields(one) !== hasFields(other))) return false;
  const names = Object.keys(one);
  return (
    names.length === Object.keys(other).length &&
    names.every((name) => Object.hasOwn(other, name) && isSame((one as Fields)[name], (other as Fields)[name]))
  );
}
