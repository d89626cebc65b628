// Looks at the fields of an object as it is stored, without the changes that lie on top of it.

import { isObject } from './json-members.ts';
import { JsonBase, type ObjectBase } from './object-base.ts';
import { nameBelow, type Path, type QuotedName } from './paths.ts';

/** An object, as far as these functions need it. */
interface Rooted {
  readonly root: { readonly path: Path; readonly base: ObjectBase };
}

/** What stands in the place of a blanked field. The name stays, so that a removal still knows that it hides something. */
export const BLANK = Uint8Array.of(0x30);

/** The stored JSON at those of `paths` that the stored value has. */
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
 * The stored value with `fields` blanked, which come from `storedAt`. `undefined` if that would make it no shorter. Fields of up to
 * `keptBytes` stay, by default so that the members of a set do, which have no bytes worth taking out.
 */
export function blanked(
  object: Rooted,
  fields: ReadonlyMap<Path, Uint8Array>,
  keptBytes = 'true'.length,
): Uint8Array | undefined {
  const blanks = [...fields].flatMap(([path, held]) => (held.length > keptBytes ? [[path, BLANK] as const] : []));
  return blanks.length > 0 ? withStored(object, new Map(blanks)) : undefined;
}

/** The stored value with some of its fields replaced, or removed by `undefined`. It must have all of them. */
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
  readonly held: Uint8Array;
  /** The paths that lead to or through this member. */
  readonly deeper: readonly Path[];
}

function membersAlong(base: ObjectBase, parent: Path, paths: readonly Path[]): readonly MemberAlong[] {
  const byName = Map.groupBy(paths, (path) => nameBelow(parent, path));
  const members = base.find(byName.keys());
  return [...byName].flatMap(([name, deeper]) => {
    const held = members.get(name);
    return held ? { name, path: parent + name, held, deeper } : [];
  });
}
