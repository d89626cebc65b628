// The number of entries in a hash or set. The summaries of its pages give it, unless changes lie on top of a stored value.

import { totalOf } from '../changes/change-table.ts';
import type { MembersBase } from './object-base.ts';
import type { ShownObject } from './shown-object.ts';

export function sizeOf(collection: ShownObject): number {
  const { path, base } = collection.root;
  const { members } = base as MembersBase;
  if (members.size === 0) return totalOf(collection.changes.pagesOfFields(path), 'names');
  let { size } = members;
  for (const [name, value] of collection.changedMembers(collection.root))
    size += Number(!!value) - Number(members.has(name));
  return size;
}

/** Whether `sizeOf` is above `count`. It decodes no change unless the two are close. */
export function hasMoreThan(collection: ShownObject, count: number): boolean {
  const { path, base } = collection.root;
  const held = (base as MembersBase).members.size;
  const pages = collection.changes.pagesOfFields(path);
  if (held === 0 && count === 0) return pages.some(({ summary }) => summary.names > 0);
  if (held + totalOf(pages, 'names') <= count) return false;
  return held - totalOf(pages, 'changes') > count || sizeOf(collection) > count;
}
