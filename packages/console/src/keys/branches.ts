// Builds the levels of the key tree from key listings, grouping keys into folders at `:` and `/`.

import type { ListedKey, ListPage } from '@meridian/client/api/types';

/** An item of the key tree: a key, or a folder of all keys that start with `path`, which then ends in a separator. */
export interface TreeItem {
  readonly path: string;
  /** Set only for a folder. `isExact` is false if the folder may have more keys than were listed. */
  readonly folderSize?: { readonly count: number; readonly isExact: boolean };
  /** Whether the key has concurrent values. For a folder, whether any of its listed keys does. */
  readonly conflict: boolean;
  readonly bytes?: number | undefined;
  readonly expiresAt?: string | null | undefined;
}

/** The position at which a listing resumes. */
export interface ResumePosition {
  readonly start?: string | undefined;
  readonly cursor?: string | undefined;
}

export interface TreePage {
  readonly items: readonly TreeItem[];
  /** Absent if the listing is complete. */
  readonly next?: ResumePosition | undefined;
}

/** Limits the requests per page, because each large folder costs a request. The remaining folders load when the user asks for more. */
const REQUESTS_MAX = 20;
/** A page of the tree is complete once it has this many items. */
const ITEMS_PER_PAGE = 100;

/** Returns the folder directly below `prefix` that contains the key, or `undefined` if the key is not in such a folder. */
export function findChildFolder(key: string, prefix: string): string | undefined {
  const at = key.slice(prefix.length).search(/[:/]/);
  return at < 0 ? undefined : key.slice(0, prefix.length + at + 1);
}

/** Lists the keys and folders directly below `prefix`. If a page of keys ends inside a folder, the rest of that folder is skipped. */
export async function fetchTreePage(
  fetchPage: (position: ResumePosition) => Promise<ListPage>,
  prefix: string,
  from: ResumePosition = {},
): Promise<TreePage> {
  const items: TreeItem[] = [];
  let next = from;
  for (let requests = 0; requests < REQUESTS_MAX && items.length < ITEMS_PER_PAGE; requests++) {
    const page = await fetchPage(next);
    items.push(...groupIntoFolders(page, prefix));
    if (page.cursor === undefined) return { items };
    const last = page.items.at(-1);
    const unfinishedFolder = last && findChildFolder(last.key, prefix);
    next = unfinishedFolder === undefined ? { ...next, cursor: page.cursor } : { start: firstAfter(unfinishedFolder) };
  }
  return { items, next };
}

/** Lists keys without grouping them into folders. With `matches`, it keeps reading pages until it has found enough. */
export async function fetchMatchingKeys(
  fetchPage: (position: ResumePosition) => Promise<ListPage>,
  matches: ((key: string) => boolean) | undefined,
  from: ResumePosition = {},
): Promise<TreePage> {
  const items: TreeItem[] = [];
  let next: ResumePosition | undefined = from;
  for (
    let requestsLeft = matches ? REQUESTS_MAX : 1;
    next && requestsLeft > 0 && items.length < ITEMS_PER_PAGE;
    requestsLeft--
  ) {
    const page = await fetchPage(next);
    items.push(...page.items.filter(({ key }) => matches?.(key) ?? true).map(toKeyItem));
    next = page.cursor === undefined ? undefined : { cursor: page.cursor };
  }
  return { items, next };
}

function toKeyItem({ key, conflict = false, bytes, expiresAt }: ListedKey): TreeItem {
  return { path: key, conflict, bytes, expiresAt };
}

/** Groups a page of keys into folders. A folder with a single key is shown as that key, which saves the user a click. */
function groupIntoFolders({ items, cursor }: ListPage, prefix: string): readonly TreeItem[] {
  const groups = [...Map.groupBy(items, ({ key }) => findChildFolder(key, prefix) ?? key)];
  return groups.map(([path, keys], at) => {
    const conflict = keys.some((listed) => listed.conflict === true);
    // Only a folder at the end of a page, with more pages to come, may have further keys.
    const isExact = cursor === undefined || at < groups.length - 1 || findChildFolder(path, prefix) === undefined;
    if (isExact && keys.length === 1) return toKeyItem(keys[0] as ListedKey);
    return { path, folderSize: { count: keys.length, isExact }, conflict };
  });
}

/** The first string that sorts after all keys of a folder. */
function firstAfter(folder: string): string {
  return folder.slice(0, -1) + String.fromCharCode(folder.charCodeAt(folder.length - 1) + 1);
}
