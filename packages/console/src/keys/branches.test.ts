import type { ListPage } from '@meridian/client/api/types';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { fetchMatchingKeys, fetchTreePage, type ResumePosition, type TreeItem, type TreePage } from './branches.ts';

/** Lists these keys three at a time. */
function lister(keys: readonly string[], prefix: string) {
  return async ({ start = '', cursor }: ResumePosition): Promise<ListPage> => {
    const rest = keys.filter((key) => key.startsWith(prefix) && key >= start && key > (cursor ?? '')).sort();
    const items = rest.slice(0, 3).map((key) => ({ key }));
    return rest.length > 3 ? { items, cursor: rest[2] as string } : { items };
  };
}

it('gathers keys in folders, and jumps over a large one', async () => {
  const many = Array.from({ length: 1_000 }, (_none, at) => `session:${at}`);
  const keys = ['a/1', 'a/2', 'b', 'one:key', ...many, 'session;', 'z'];
  expect(await fetchTreePage(lister(keys, ''), '')).toEqual({
    items: [
      { path: 'a/', folderSize: { count: 2, isExact: true }, conflict: false },
      { path: 'b', conflict: false },
      { path: 'one:key', conflict: false },
      { path: 'session:', folderSize: { count: 2, isExact: false }, conflict: false },
      { path: 'session;', conflict: false },
      { path: 'z', conflict: false },
    ],
  });
});

async function leavesOf(keys: readonly string[], prefix: string): Promise<readonly string[]> {
  const all: TreeItem[] = [];
  for (let page: Partial<TreePage> = { next: {} }; page.next; all.push(...(page.items ?? [])))
    page = await fetchTreePage(lister(keys, prefix), prefix, page.next);
  const below = all.map(async (branch) => (branch.folderSize ? leavesOf(keys, branch.path) : [branch.path]));
  return (await Promise.all(below)).flat();
}

it('has each key once, in order, when all folders are open', async () => {
  const key = fc.string({ unit: fc.constantFrom('a', ':', '/', ';', '0'), minLength: 1, maxLength: 5 });
  await fc.assert(
    fc.property(fc.uniqueArray(key, { maxLength: 150, size: 'max' }), async (keys) => {
      expect(await leavesOf(keys, '')).toEqual(keys.toSorted());
    }),
    { numRuns: 30 },
  );
});

it.each([
  ['twenty requests', 1, 20],
  ['a hundred keys', 50, 100],
])('ends a page after %s', async (_limit, length, count) => {
  const items = Array.from({ length }, (_none, at) => ({ key: `k${at}` }));
  let requests = 0;
  const page = await fetchTreePage(async () => (++requests < 99 ? { items, cursor: 'more' } : { items }), '');
  expect([page.items.length, page.next]).toEqual([count, { cursor: 'more' }]);
});

it('marks a folder if any of its keys has a conflict', async () => {
  const { items } = await fetchTreePage(async () => ({ items: [{ key: 'a/1' }, { key: 'a/2', conflict: true }] }), '');
  expect(items).toMatchObject([{ path: 'a/', conflict: true }]);
});

it('shows a folder as a folder if the page ends after its first key', async () => {
  const { items } = await fetchTreePage(lister(['a', 'b', 'c/1', 'c/2'], ''), '');
  expect(items.at(-1)).toMatchObject({ path: 'c/', folderSize: { count: 1, isExact: false } });
});

it.each([
  ['the last page', 3, false, 3],
  ['twenty requests', 99, false, 20],
  ['a hundred matches', 99, true, 2],
])('ends a search by pattern after %s', async (_limit, pages, isMatch, expected) => {
  const items = Array.from({ length: 50 }, (_none, at) => ({ key: `k${at}` }));
  let requests = 0;
  await fetchMatchingKeys(
    async () => (++requests < pages ? { items, cursor: 'more' } : { items }),
    () => isMatch,
  );
  expect(requests).toBe(expected);
});
