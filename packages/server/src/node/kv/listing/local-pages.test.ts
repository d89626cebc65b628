import { expect, it, vi } from 'vitest';
import { StoreFailedError } from '../../../ports/store.ts';
import { LIST_BYTES_MAX } from '../../runtime/limits.ts';
import { storedKey, stub } from '../../store/context.testing.ts';
import { LocalPages, type PageKind } from './local-pages.ts';

const RANGE = { from: storedKey('a'), to: storedKey('z'), rowsMax: 1e9, bytesMax: 1e9 };

/** Responds to a peer from a store that has the keys a and b, of which b has moved away. */
function pageOf(kind: PageKind, { isDropped = false, countsBefore = true, countsAfter = true, fails = false } = {}) {
  const status = { countsTowardQuorum: countsBefore };
  const scan = vi.fn().mockImplementation(async () => {
    if (fails) throw new StoreFailedError('a file is damaged');
    status.countsTowardQuorum = countsAfter;
    return { rows: [{ key: storedKey('a') }, { key: storedKey('b') }], isComplete: true };
  });
  const pages = new LocalPages(
    stub({
      status,
      store: { scan },
      lostKeys: { rejectIfLost: vi.fn() },
      clock: { monotonicMs: () => 0 },
      sleeps: { sleptSinceMs: () => 0 },
      peers: { otherStores: () => [], nodesSharingOwnStore: () => [] },
      catalog: {
        byId: () => (isDropped ? 'dropped' : { mode: 'eventual' }),
        layout: { epoch: 6 },
        isReplicaHere: (key) => key === storedKey('a'),
      },
    }),
    stub({ visibleBytes: vi.fn() }),
  );
  return pages
    .scanForPeer(RANGE, undefined, kind, stub({}))
    .then((page) => ({ ...page, limits: scan.mock.lastCall?.[2] }));
}

it('shows moved keys and dropped namespaces only to a comparison', async () => {
  expect((await pageOf('all')).rows).toHaveLength(1);
  await expect(pageOf('all', { isDropped: true })).rejects.toThrow('was dropped');
  expect((await pageOf('for comparison', { isDropped: true })).rows).toHaveLength(2);
});

it('bounds a page, and lets it count only if the store has counted throughout', async () => {
  expect(await pageOf('all')).toMatchObject({
    countsTowardQuorum: true,
    limits: { rowsMax: 10_000, bytesMax: LIST_BYTES_MAX },
  });
  for (const changes of [{ countsBefore: false }, { countsAfter: false }])
    expect((await pageOf('all', changes)).countsTowardQuorum).toBe(false);
});

it('does not call a failed store slow', async () => {
  await expect(pageOf('all', { fails: true })).rejects.toThrow('could not be read');
});

it.each([
  ['refers to its neighbour, and keeps its tombstones', true, {}, { kind: 'all', referrals: ['us-2'] }],
  ['refers to no store once it has caught up', false, {}, { kind: 'without deleted' }],
  ['refers to no store for a dropped namespace', true, 'dropped', { kind: 'without deleted' }],
  ['refers to no store for an unknown namespace', true, undefined, { kind: 'without deleted' }],
])('a store that has missed writes %s', async (_name, isBehind, namespace, expected) => {
  const lists = [
    ['us-1', 'us-2'],
    ['us-3', 'us-4'],
  ].map((stores) => stores.map((store) => ({ store, region: 'us' })));
  const catalog = { byId: () => namespace, replicaListsIn: () => lists };
  const pages = new LocalPages(
    stub({ catalog, catchUp: { isBehind }, self: { store: 'us-1', region: 'us' } }),
    stub({}),
  );
  expect(await pages.withReferrals(RANGE, 'without deleted', async (kind) => ({ kind }) as never)).toEqual(expected);
});
