// What the function of an `update` has changed in an object, as a merge patch (RFC 7396).

import { hasFields } from './edits.ts';
import { type Digits, parseExact } from './exact-json.ts';
import { jsonText } from './json-text.ts';

export type Fields = Readonly<Record<string, unknown>>;

/** A copy of an object as it is stored, with all digits of its numbers. `undefined` for any other value. */
export function storedFields(value: unknown, digits: Digits | undefined): Fields | undefined {
  if (!hasFields(value)) return undefined;
  try {
    const stored = parseExact(jsonText(value, digits, true));
    return hasFields(stored) ? stored : undefined;
  } catch {
    // A whole write of it says what JSON cannot hold.
    return undefined;
  }
}

/** The merge that makes `after` of `before`. `undefined` if a field becomes `null`, which a merge would remove. */
export function patchBetween(before: Fields, after: Fields): Fields | undefined {
  const patch: [string, unknown][] = [];
  for (const name of Object.keys(before)) if (!Object.hasOwn(after, name)) patch.push([name, null]);
  for (const [name, next] of Object.entries(after)) {
    const old = fieldOf(before, name);
    if (isSame(old, next)) continue;
    const changed = hasFields(next) ? patchBetween(hasFields(old) ? old : {}, next) : next;
    if (changed === undefined || changed === null) return undefined;
    patch.push([name, changed]);
  }
  return Object.fromEntries(patch);
}

/**
 * Whether a merge would replace something that only this sibling has. A merge changes all siblings, but the function has seen only the
 * winner. Fields that are in `conflicts` do not count, because writing one is the way to resolve it.
 */
export function overwritesSibling(
  patch: unknown,
  winner: unknown,
  sibling: unknown,
  conflicts: readonly (readonly string[])[],
): boolean {
  if (sibling === undefined || isSame(winner, sibling) || conflicts.some(({ length }) => length === 0)) return false;
  if (!hasFields(patch) || !hasFields(sibling)) return true;
  return Object.entries(patch).some(([name, inner]) => {
    const below = conflicts.filter(([first]) => first === name).map((path) => path.slice(1));
    return overwritesSibling(inner, fieldOf(winner, name), fieldOf(sibling, name), below);
  });
}

function fieldOf(value: unknown, name: string): unknown {
  return hasFields(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}

/** The order of fields does not count. */
function isSame(one: unknown, other: unknown): boolean {
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) return one === other;
  if (Array.isArray(one) !== Array.isArray(other) || hasFields(one) !== hasFields(other)) return false;
  const members = Object.entries(one);
  return (
    members.length === Object.keys(other).length &&
    members.every(([name, member]) => Object.hasOwn(other, name) && isSame(member, (other as Fields)[name]))
  );
}
