import type { StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { WELL } from '../cluster/grade.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import { Views } from './views.ts';

const ALL = { text: '', isPrefix: true };

/** The views of a node in the region us. Each region has one store, and eu is nearer than ap. */
function inThreeRegions() {
  const [clock, status, down] = [
    manualClock(),
    { mayRead: true, mayVote: true, isStoreReachable: true },
    new Set<string>(),
  ];
  const stores = ['ap', 'eu', 'us'].map((name) => ({ name, store: name, region: name }));
  const views = new Views(
    stub({
      clock,
      status,
      self: { store: 'us', region: 'us' },
      store: { id: 'us.a' },
      hashes: { text: () => 0n },
      catalog: {
        get: (name) => (name === 'shop' ? { placement: 'all' } : undefined),
        restorable: () => [],
        replicasAt: () => stores,
        layout: { isRetired: () => false },
      },
      placement: { allStores: () => stores, layout: { regions: stores }, regionOfStore: (name) => name },
      peers: {
        own: { links: WELL },
        ofStore: (name) => ({ storeId: `${name}.a`, isBootstrapped: true }),
        isStoreServing: (name) => !down.has(name),
        pastGradeOf: () => WELL,
        rttMs: (region) => (region === 'eu' ? 80 : 200),
      },
    }),
  );
  return { clock, status, down, views, source: () => views.of('shop', ALL).view.sources.join() };
}

it('passes over a store for three seconds once it has given no page for one', () => {
  const { clock, views, source } = inThreeRegions();
  const own = 'us.a' as StoreId;
  const afterFailureAt = (nowMs: number) => {
    clock.nowMs = nowMs;
    views.onFailure(own);
    return source();
  };
  afterFailureAt(0);
  views.onPage(own);
  expect([1_000, 1_999, 2_000].map(afterFailureAt)).toEqual([own, own, 'eu.a']);
  clock.nowMs = 5_000;
  expect(source()).toBe(own);
});

it('waits a moment for its own store, and then stays with another region while that serves', () => {
  const { clock, status, down, views, source } = inThreeRegions();
  status.mayVote = false;
  expect(source).toThrow('just started');
  clock.nowMs = 3_000;
  down.add('eu');
  const { view } = views.of('shop', ALL);
  down.clear();
  expect(source()).toBe('ap.a');
  expect(views.of('shop', ALL).view).toBe(view);
  down.add('eu').add('ap');
  expect(source).toThrow('stored only on ap, eu, us');
  expect(() => views.of('other', ALL)).toThrow(expect.objectContaining({ code: 'NAMESPACE_NOT_FOUND' }));
});
