// Reads and blanks the fields of an object as it is stored, without the changes (CRDT entries) that apply on top of it.
// Once a change has overwritten or removed a field, no reader sees the field's stored content. *Blanking* replaces that
// content with a one-byte placeholder, to free its space or to erase it.

import { isObject } from './json-members.ts';
import { JsonBase, type ObjectBase } from './object-base.ts';
import { childNameInPath, type Path, type QuotedName } from './paths.ts';

/** The part of an object that these functions need: `base` is its stored value, and `path` prefixes all its paths. */
interface StoredObject {
  readonly root: { readonly path: Path; readonly base: ObjectBase };
}

/**
 * The placeholder, the JSON number 0: blanking turns `{"a":"secret"}` into `{"a":0}`. The name stays. It tells later
 * writes that the stored value has a field `a`, so they must keep the change that removes `a`.
 */
export const BLANK = Uint8Array.of(0x30);

/** The stored JSON of each of `paths` that exists in the stored value. */
export function readStoredFields({ root }: StoredObject, paths: readonly Path[]): ReadonlyMap<Path, Uint8Array> {
  const jsonByPath = new Map<Path, Uint8Array>();
  const search = (base: ObjectBase, parent: Path, wantedPaths: readonly Path[]): void => {
    for (const { path, storedJson: json, pathsThrough } of membersOnPaths(base, parent, wantedPaths)) {
      if (pathsThrough.includes(path)) jsonByPath.set(path, json);
      else if (isObject(json)) search(new JsonBase(json), path, pathsThrough);
    }
  };
  if (paths.length > 0) search(root.base, root.path, paths);
  return jsonByPath;
}

/**
 * Returns the stored value with `fields` (from `readStoredFields`) blanked, or `undefined` if that would not make it
 * shorter. Fields of up to `keptBytes` are not blanked. The default spares the members of a set, whose value is always
 * `true`, which is too short to be worth blanking.
 */
export function blankFields(
  object: StoredObject,
  fields: ReadonlyMap<Path, Uint8Array>,
  keptBytes = 'true'.length,
): Uint8Array | undefined {
  const blanks = [...fields].flatMap(([path, json]) => (json.length > keptBytes ? [[path, BLANK] as const] : []));
  return blanks.length > 0 ? withFieldsReplaced(object, new Map(blanks)) : undefined;
}

/**
 * Returns the stored value with some fields replaced, or removed if their new value is `undefined`.
 * The stored value must contain all of these fields.
 */
function withFieldsReplaced({ root }: StoredObject, fields: ReadonlyMap<Path, Uint8Array | undefined>): Uint8Array {
  const rewriteObject = (base: ObjectBase, parent: Path, paths: readonly Path[]): Uint8Array => {
    const members = membersOnPaths(base, parent, paths).map(
      ({ name, path, storedJson: json, pathsThrough }) =>
        [name, fields.has(path) ? fields.get(path) : rewriteObject(new JsonBase(json), path, pathsThrough)] as const,
    );
    return base.with(new Map(members));
  };
  return rewriteObject(root.base, root.path, [...fields.keys()]);
}

interface MemberOnPath {
  readonly name: QuotedName;
  readonly path: Path;
  /** The member's stored JSON. */
  readonly storedJson: Uint8Array;
  /** The paths that lead to or through this member. */
  readonly pathsThrough: readonly Path[];
}

/** The stored members of the object at `parent` that are on one of `paths`. */
function membersOnPaths(base: ObjectBase, parent: Path, paths: readonly Path[]): readonly MemberOnPath[] {
  const byName = Map.groupBy(paths, (path) => childNameInPath(parent, path));
  const members = base.find(byName.keys());
  return [...byName].flatMap(([name, pathsThrough]) => {
    const json = members.get(name);
    return json ? { name, path: parent + name, storedJson: json, pathsThrough } : [];
  });
}
