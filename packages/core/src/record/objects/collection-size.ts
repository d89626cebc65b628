// Counts the entries of a hash or set, which consists of a stored value (the *base*) and field changes (CRDT entries).
// The changes are stored in pages, each with a summary: a page that sets `a` and removes `b` has 2 changes, and 1 field
// with a value (`fieldsWithValue`). Where these numbers suffice, no page is decoded.
// They can be too high if `mayHaveSupersededChanges` is set: the put that wrote the base may then have overwritten
// changes that are still in the pages.

import { sumPageStat } from '../entries/crdt-table.ts';
import type { MembersBase } from '../values/object-base.ts';
import type { ResolvedObject } from './resolved-object.ts';

export function sizeOf(collection: ResolvedObject): number {
  const { path, base } = collection.root;
  let { size } = base as MembersBase;
  if (size === 0 && !collection.mayHaveSupersededChanges)
    return sumPageStat(collection.changes.pagesOfFields(path), 'fieldsWithValue');
  const changed = collection.changedMembers(collection.root);
  const baseMembers = base.find(changed.keys());
  for (const [name, value] of changed) size += Number(!!value) - Number(baseMembers.has(name));
  return size;
}

/**
 * Whether `sizeOf` exceeds `count`. The page summaries give bounds on the size, and changes are
 * decoded only if `count` is between the bounds.
 */
export function hasMoreEntriesThan(collection: ResolvedObject, count: number): boolean {
  if (collection.mayHaveSupersededChanges) return sizeOf(collection) > count;
  const { path, base } = collection.root;
  const baseSize = (base as MembersBase).size;
  const pages = collection.changes.pagesOfFields(path);
  if (count === 0 && pages.some(({ summary }) => summary.fieldsWithValue > 0)) return true;
  const names = sumPageStat(pages, 'fieldsWithValue');
  if (baseSize + names <= count) return false;
  const removalsMax = sumPageStat(pages, 'changes') - names;
  return Math.max(names, baseSize - removalsMax) > count || sizeOf(collection) > count;
}
