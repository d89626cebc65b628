// Counts the entries of a hash or set, which consists of a stored value (the *base*) and field changes (CRDT entries).
// The changes are stored in pages. Each page's summary counts its `changes`, and the `names` to which they give a
// value. Where the summaries suffice, no page is decoded. They do not if `mayHaveSeenChanges` is set: the put that
// wrote the base may then have superseded some of the changes that they count.

import { totalOf } from '../entries/crdt-table.ts';
import type { MembersBase } from '../values/object-base.ts';
import type { ShownObject } from './shown-object.ts';

export function sizeOf(collection: ShownObject): number {
  const { path, base } = collection.root;
  let { size } = base as MembersBase;
  if (size === 0 && !collection.mayHaveSeenChanges) return totalOf(collection.changes.pagesOfFields(path), 'names');
  const changed = collection.changedMembers(collection.root);
  const baseMembers = base.find(changed.keys());
  for (const [name, value] of changed) size += Number(!!value) - Number(baseMembers.has(name));
  return size;
}

/**
 * Whether `sizeOf` exceeds `count`. The page summaries give bounds on the size, and changes are
 * decoded only if `count` is between the bounds.
 */
export function hasMoreThan(collection: ShownObject, count: number): boolean {
  if (collection.mayHaveSeenChanges) return sizeOf(collection) > count;
  const { path, base } = collection.root;
  const baseSize = (base as MembersBase).size;
  const pages = collection.changes.pagesOfFields(path);
  if (count === 0 && pages.some(({ summary }) => summary.names > 0)) return true;
  const names = totalOf(pages, 'names');
  if (baseSize + names <= count) return false;
  const removalsMax = totalOf(pages, 'changes') - names;
  return Math.max(names, baseSize - removalsMax) > count || sizeOf(collection) > count;
}
