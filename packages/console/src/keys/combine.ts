// Suggests one value to replace a key's siblings (concurrent values), for the user to review and save. The *winner*
// is the sibling that a read returns as the key's value.

import type { ValueSeen } from '@meridian/client/api/types';
import { jsonText } from '@meridian/client/arguments/json-text';
import { indentJson } from './json-layout.ts';
import { isEditable, SHOWN_LENGTH_MAX, toShownValue } from './value-text.ts';

/** A suggested value that would replace several concurrent values. */
export interface Combination {
  readonly text: string;
  /** The paths of the fields that could not be combined, and so keep the winner's value. */
  readonly unmergedPaths: readonly (readonly string[])[];
}

/**
 * Suggests a merge of concurrent values: the union of the fields of objects, of the items of arrays, or of the lines of texts. The first of
 * `values` must be the winner. Returns `undefined` if the values differ in content type, cannot be edited as text, or
 * have no parts to merge, like `"red"` and `"blue"`.
 */
export function suggestCombination(values: readonly ValueSeen[]): Combination | undefined {
  const displayForms = values.map(toShownValue);
  const kind = displayForms[0]?.kind;
  const isAlike = values.every(
    ({ contentType }, at) => contentType === values[0]?.contentType && displayForms[at]?.kind === kind,
  );
  if (
    !isAlike ||
    !displayForms.every(isEditable) ||
    displayForms.reduce((sum, { text }) => sum + text.length, 0) > SHOWN_LENGTH_MAX
  )
    return undefined;
  if (kind === 'text') return combineTexts(displayForms.map(({ text }) => text));
  const unmergedPaths: (readonly string[])[] = [];
  const mergedValue = combineJsonValues(
    values.map(({ value }) => value),
    [],
    unmergedPaths,
  );
  if (unmergedPaths.some((path) => path.length === 0)) return undefined;
  return { text: indentJson(jsonText(mergedValue)), unmergedPaths };
}

/**
 * Returns the latest expiry time of the values, or `null` if one of them never expires. The combined value gets this expiry, so that no
 * part of it expires earlier than it would have.
 */
export function latestExpiryOf(values: readonly ValueSeen[]): string | null {
  const times = values.flatMap(({ expiresAt }) => expiresAt ?? []);
  return times.length < values.length ? null : (times.toSorted().at(-1) ?? null);
}

function combineTexts(texts: readonly string[]): Combination | undefined {
  const isOneLine = texts.every((text) => !text.trimEnd().includes('\n'));
  if (isOneLine) return undefined;
  return { text: unionOf(texts.map((text) => text.split(/\r?\n/))).join('\n'), unmergedPaths: [] };
}

/** Merges JSON values recursively. Where they cannot be merged, keeps the winner, and adds the path to `undecided`. */
function combineJsonValues(
  values: readonly unknown[],
  path: readonly string[],
  undecided: (readonly string[])[],
): unknown {
  if (values.every((value) => Array.isArray(value))) {
    const union = unionOf(values);
    // The carts `[{ tea: 1 }]` and `[{ tea: 2 }]` may hold two versions of one item, which their union would duplicate.
    // So the union is used only if one of the arrays already contains all its objects.
    const objectsIn = (items: readonly unknown[]): number => items.filter(isObject).length;
    if (values.some((items) => objectsIn(items) === objectsIn(union))) return union;
  }
  if (values.every(isObject)) {
    const fields = Map.groupBy(
      values.flatMap((value) => Object.entries(value)),
      ([name]) => name,
    );
    return Object.fromEntries(
      [...fields].map(([name, fieldEntries]) => [
        name,
        combineJsonValues(
          fieldEntries.map(([, value]) => value),
          [...path, name],
          undecided,
        ),
      ]),
    );
  }
  if (new Set(values.map((value) => jsonText(value))).size > 1) undecided.push(path);
  return values[0];
}

/** The multiset union: the first list, then what the others add. Each item gets its highest count in any list. */
function unionOf<Item>(lists: readonly (readonly Item[])[]): readonly Item[] {
  const countsInUnion = new Map<string, number>();
  return lists.flatMap((list) => {
    const counts = new Map<string, number>();
    return list.filter((item) => {
      const text = jsonText(item);
      const count = (counts.get(text) ?? 0) + 1;
      counts.set(text, count);
      if (count <= (countsInUnion.get(text) ?? 0)) return false;
      countsInUnion.set(text, count);
      return true;
    });
  });
}

/**
 * Whether the value is a JSON object. The prototype is checked because the parser wraps numbers that a double cannot
 * represent in objects, and those must not be merged field by field.
 */
function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}
