// A fast deep copy of JSON values, for client calls such as `update`, whose callback may modify a value in place.

/** Deeper values may be circular. */
const DEPTH_MAX = 100;

/**
 * Deep-copies a value that survives a JSON round trip unchanged. Returns `undefined` for any other value, such as
 * one with a `Date` or a rounded integer. Several times faster than serializing and parsing.
 */
export function copyIfPlainJson(value: unknown, depth = 0): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value;
  // Adding 0 turns -0 into 0, as JSON does.
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? value + 0 : undefined;
  if (typeof value !== 'object' || depth > DEPTH_MAX || 'toJSON' in value) return undefined;
  if (Array.isArray(value)) return copyOfArray(value, depth + 1);
  return Object.getPrototypeOf(value) === Object.prototype ? copyOfObject(value as Fields, depth + 1) : undefined;
}

type Fields = Record<string, unknown>;

function copyOfArray(items: readonly unknown[], depth: number): unknown[] | undefined {
  const copy: unknown[] = [];
  for (let at = 0; at < items.length; at++) {
    const item = copyIfPlainJson(items[at], depth);
    if (item === undefined) return undefined;
    copy.push(item);
  }
  return copy;
}

function copyOfObject(fields: Fields, depth: number): Fields | undefined {
  const copy: Fields = {};
  for (const name of Object.keys(fields)) {
    const field = copyIfPlainJson(fields[name], depth);
    if (field === undefined || name === '__proto__') return undefined;
    copy[name] = field;
  }
  return copy;
}
