// The number of entries in a hash or set. Computed from the page summaries alone, unless changes are applied on top of a stored value.

import { totalOf } from '../entries/crdt-table.ts';
import type { MembersBase } from '../values/object-base.ts';
import type { ShownObject } from './shown-object.ts';

export function sizeOf(collection: ShownObject): number {
  const { path, base } = collection.root;
  let { size } = base as MembersBase;
  if (size === 0 && !collection.mayHaveSeenChanges) return totalOf(collection.changes.pagesOfFields(path), 'names');
  const changed = collection.changedMembers(collection.root);
  const held = base.find(changed.keys());
  for (const [name, value] of changed) size += Number(!!value) - Number(held.has(name));
  return size;
}

/**
 * Whether `sizeOf` exceeds `count`. The page summaries give bounds on the size, and changes are
 * decoded only if `count` is between the bounds.
 */
export function hasMoreThan(collection: ShownObject, count: number): boolean {
  if (collection.mayHaveSeenChanges) return sizeOf(collection) > count;
  const { path, base } = collection.root;
  const held = (base as MembersBase).size;
  const pages = collection.changes.pagesOfFields(path);
  if (count === 0 && pages.some(({ summary }) => summary.names > 0)) return true;
  const names = totalOf(pages, 'names');
  if (held + names <= count) return false;
  const removalsMax = totalOf(pages, 'changes') - names;
  return Math.max(names, held - removalsMax) > count || sizeOf(collection) > count;
}
