// Reads and blanks the fields of an object as it is stored, without the changes (CRDT entries) that apply on top of it.
// Once a change has overwritten or removed a field, no reader sees the field's stored content. *Blanking* replaces that
// content with a one-byte placeholder, to free its space or to erase it.

import { isObject } from './json-members.ts';
import { JsonBase, type ObjectBase } from './object-base.ts';
import { nameBelow, type Path, type QuotedName } from './paths.ts';

/** The part of an object that these functions need. */
interface Rooted {
  readonly root: { readonly path: Path; readonly base: ObjectBase };
}

/** The placeholder value of a blanked field. The field's name is kept, so that a removal can still detect that it hides a stored field. */
export const BLANK = Uint8Array.of(0x30);

/** The stored JSON of each of `paths` that exists in the stored value. */
export function storedAt({ root }: Rooted, paths: readonly Path[]): ReadonlyMap<Path, Uint8Array> {
  const found = new Map<Path, Uint8Array>();
  const search = (base: ObjectBase, parent: Path, wanted: readonly Path[]): void => {
    for (const { path, held, deeper } of membersAlong(base, parent, wanted)) {
      if (deeper.includes(path)) found.set(path, held);
      else if (isObject(held)) search(new JsonBase(held), path, deeper);
    }
  };
  if (paths.length > 0) search(root.base, root.path, paths);
  return found;
}

/**
 * Returns the stored value with `fields` (from `storedAt`) blanked, or `undefined` if that would not make it shorter. Fields of
 * up to `keptBytes` are kept. The default keeps the members of a set, which are too short to be worth blanking.
 */
export function blanked(
  object: Rooted,
  fields: ReadonlyMap<Path, Uint8Array>,
  keptBytes = 'true'.length,
): Uint8Array | undefined {
  const blanks = [...fields].flatMap(([path, held]) => (held.length > keptBytes ? [[path, BLANK] as const] : []));
  return blanks.length > 0 ? withStored(object, new Map(blanks)) : undefined;
}

/**
 * Returns the stored value with some fields replaced, or removed if their new value is `undefined`.
 * The stored value must contain all of these fields.
 */
function withStored({ root }: Rooted, fields: ReadonlyMap<Path, Uint8Array | undefined>): Uint8Array {
  const rewritten = (base: ObjectBase, parent: Path, paths: readonly Path[]): Uint8Array => {
    const members = membersAlong(base, parent, paths).map(
      ({ name, path, held, deeper }) =>
        [name, fields.has(path) ? fields.get(path) : rewritten(new JsonBase(held), path, deeper)] as const,
    );
    return base.with(new Map(members));
  };
  return rewritten(root.base, root.path, [...fields.keys()]);
}

interface MemberAlong {
  readonly name: QuotedName;
  readonly path: Path;
  /** The member's stored JSON. */
  readonly held: Uint8Array;
  /** The paths that lead to or through this member. */
  readonly deeper: readonly Path[];
}

/** The stored members of the object at `parent` that are on one of `paths`. */
function membersAlong(base: ObjectBase, parent: Path, paths: readonly Path[]): readonly MemberAlong[] {
  const byName = Map.groupBy(paths, (path) => nameBelow(parent, path));
  const members = base.find(byName.keys());
  return [...byName].flatMap(([name, deeper]) => {
    const held = members.get(name);
    return held ? { name, path: parent + name, held, deeper } : [];
  });
}
