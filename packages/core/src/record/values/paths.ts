// A path names the key itself, or a field of the object that it holds. The path of the key is empty. That of a field is a letter for the
// type of the object, followed by the names that lead to the field, each as a JSON string: `j"items""tea"`.
//
// No JSON string begins with another one. So a path is below another exactly if it begins with it, and sorting keeps such paths together.

import type { ObjectType } from './object-types.ts';

export type Path = string;

/** The name of a member as `JSON.stringify` writes it, with its quotes. */
export type QuotedName = string;

export const KEY_PATH: Path = '';

const ROOTS: Readonly<Record<ObjectType, Path>> = { json: 'j', hash: 'h', set: 's' };

export const OBJECT_TYPES = Object.keys(ROOTS) as readonly ObjectType[];

/** The path with which all fields of this type of object begin. */
export function rootOf(type: ObjectType): Path {
  return ROOTS[type];
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** The first name in `path` that follows `parent`. */
export function nameBelow(parent: Path, path: Path): QuotedName {
  let at = parent.length + 1;
  while (at < path.length && path.charCodeAt(at) !== QUOTE) at += path.charCodeAt(at) === BACKSLASH ? 2 : 1;
  return path.slice(parent.length, at + 1);
}

/** The names that lead to a field. @throws SyntaxError if the path is damaged */
export function namesIn(path: Path): readonly string[] {
  const names: string[] = [];
  for (let parent = path.slice(0, 1); parent.length < path.length; ) {
    const name = nameBelow(parent, path);
    names.push(JSON.parse(name) as string);
    parent += name;
  }
  return names;
}

export function pathOf(type: ObjectType, names: readonly string[]): Path {
  return ROOTS[type] + names.map((name) => JSON.stringify(name)).join('');
}

/** Whether `path` is the one that Meridian would write for some field. */
export function isFieldPath(path: Path): boolean {
  const type = OBJECT_TYPES.find((one) => path.startsWith(ROOTS[one]));
  try {
    const names = namesIn(path);
    if (!type || names.length === 0 || (type !== 'json' && names.length > 1)) return false;
    return path === pathOf(type, names.map(String));
  } catch {
    return false;
  }
}
