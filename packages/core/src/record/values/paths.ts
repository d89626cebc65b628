// A path identifies the key itself, or a field of the object that the key holds. The key's path is empty. A field's path is a
// letter for the object's type, followed by the names that lead to the field, each as a JSON string: `j"items""tea"`.
// No JSON string is a prefix of another. So a path is below another path exactly if it has that path
// as a prefix, and sorting keeps such paths together.

import type { ObjectType } from './object-types.ts';

export type Path = string;

/** The name of a member as `JSON.stringify` writes it, with its quotes. */
export type QuotedName = string;

export const KEY_PATH: Path = '';

const ROOTS: Readonly<Record<ObjectType, Path>> = { json: 'j', hash: 'h', set: 's' };

export const OBJECT_TYPES = Object.keys(ROOTS) as readonly ObjectType[];

/** The prefix shared by all field paths of this object type. */
export function rootPathOf(type: ObjectType): Path {
  return ROOTS[type];
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** The first name in `path` that follows `parent`. */
export function childNameInPath(parent: Path, path: Path): QuotedName {
  let at = parent.length + 1;
  while (at < path.length && path.charCodeAt(at) !== QUOTE) at += path.charCodeAt(at) === BACKSLASH ? 2 : 1;
  return path.slice(parent.length, at + 1);
}

/**
 * The names that lead to a field.
 * @throws SyntaxError if the path is corrupt
 */
export function parseFieldPath(path: Path): readonly string[] {
  const names: string[] = [];
  for (let parent = path.slice(0, 1); parent.length < path.length;) {
    const name = childNameInPath(parent, path);
    names.push(JSON.parse(name) as string);
    parent += name;
  }
  return names;
}

export function buildFieldPath(type: ObjectType, names: readonly string[]): Path {
  return ROOTS[type] + names.map((name) => JSON.stringify(name)).join('');
}

/** Whether `path` is a field path in the exact form that Meridian would write. */
export function isFieldPath(path: Path): boolean {
  const type = OBJECT_TYPES.find((one) => path.startsWith(ROOTS[one]));
  try {
    const names = parseFieldPath(path);
    if (!type || names.length === 0 || (type !== 'json' && names.length > 1)) return false;
    return path === buildFieldPath(type, names.map(String));
  } catch {
    return false;
  }
}
