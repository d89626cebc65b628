import type { MeridianClient } from '@meridian/client/client';
import { expect, it, vi } from 'vitest';
import { mounted } from '../hooks.testing.ts';
import type { WatchState } from './follow-changes.ts';
import { useListing } from './use-listing.ts';

function listing(isSearch: boolean, watchState: WatchState) {
  const listPage = vi.fn(async (_range: object, cursor?: string) =>
    cursor ? { items: [{ key: 'k2' }] } : { items: [{ key: 'k1' }], cursor: 'next' },
  );
  const client = { listPage } as unknown as MeridianClient;
  const changedAtMsByKey = new Map<string, number>();
  return {
    listPage,
    recent: changedAtMsByKey,
    ...mounted(() => useListing(client, { prefix: 'k', isOnlyConflicts: isSearch }, { watchState, changedAtMsByKey })),
  };
}

it('shows one more page of conflicts on demand, until there is none', async () => {
  const { listPage, after } = listing(true, 'unavailable');
  const { value, loadMore } = await after(0);
  expect(value).toEqual({ items: [{ path: 'k1', conflict: true }], next: { cursor: 'next' } });
  await loadMore();
  await loadMore();
  expect((await after(0)).value).toMatchObject({ items: [{ path: 'k1' }, { path: 'k2' }], next: undefined });
  expect(listPage.mock.lastCall).toMatchObject([{ prefix: 'k', values: false, conflicts: true }, 'next']);
});

it.each([
  ['live', 'k3', true],
  ['live', 'other', false],
  ['flooded', 'other', true],
] as const)('lists again soon if its watch is %s and %s has changed: %s', async (liveness, key, isListed) => {
  const { listPage, recent, after, draw } = listing(false, liveness);
  await after(1_000);
  listPage.mockClear();
  recent.set(key, 1_000);
  draw();
  await after(3_000);
  expect(listPage.mock.calls.length > 0).toBe(isListed);
});

it.each([
  ['a listing has folders, and is repeated soon', {}, ['a/'], 2],
  ['a search by pattern has keys, and is repeated later', { matches: (key: string) => key === 'a/2' }, ['a/2'], 1],
  ['a search for conflicts has keys, and is repeated later', { isOnlyConflicts: true }, ['a/1', 'a/2'], 1],
])('%s', async (_what, query, paths, requests) => {
  const listPage = vi.fn(async () => ({ items: [{ key: 'a/1' }, { key: 'a/2' }] }));
  const client = { listPage } as unknown as MeridianClient;
  const changes = { watchState: 'unavailable', changedAtMsByKey: new Map<string, number>() } as const;
  const { after } = mounted(() => useListing(client, { prefix: '', ...query }, changes));
  expect((await after(0)).value?.items.map(({ path }) => path)).toEqual(paths);
  await after(4_000);
  expect(listPage).toHaveBeenCalledTimes(requests);
});
