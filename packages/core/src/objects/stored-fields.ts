// Looks at the fields of an object as it is stored, without the changes that lie on top of it.

import { isObject } from '../edits/json-members.ts';
import { JsonBase, type ObjectBase } from './object-base.ts';
import { nameBelow, type Path, type QuotedName } from './paths.ts';
import type { ShownObject } from './shown-object.ts';

/** What stands in the place of a blanked field. The name stays, so that a removal still knows that it hides something. */
const BLANK = Uint8Array.of(0x30);

/** The stored JSON at those of `paths` that the stored value has. */
export function storedAt({ root }: ShownObject, paths: readonly Path[]): ReadonlyMap<Path, Uint8Array> {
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

/** The stored value with `fields` blanked, which come from `storedAt`. `undefined` if that would make it no shorter. */
export function blanked({ root }: ShownObject, fields: ReadonlyMap<Path, Uint8Array>): Uint8Array | undefined {
  const rewritten = (base: ObjectBase, parent: Path, paths: readonly Path[]): Uint8Array => {
    const members = membersAlong(base, parent, paths).map(
      ({ name, path, held, deeper }) =>
        [name, deeper.includes(path) ? BLANK : rewritten(new JsonBase(held), path, deeper)] as const,
    );
    return base.with(new Map(members));
  };
  // The members of a set have no bytes worth taking out.
  const paths = [...fields].flatMap(([path, held]) => (held.length > 'true'.length ? path : []));
  return paths.length > 0 ? rewritten(root.base, root.path, paths) : undefined;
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
