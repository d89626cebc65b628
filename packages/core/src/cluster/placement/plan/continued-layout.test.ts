import { expect, it } from 'vitest';
import type { LayoutRegion } from '../layout.ts';
import { withStoreHistory } from './continued-layout.ts';
import { regionOf } from './layout.testing.ts';
import { findStoreHistoryProblems } from './ring-history-check.ts';

const before = [regionOf('us', ['us-1', 'us-2@2'], ['us-3@1-2']), regionOf('eu', ['eu-1'])];

function withStores(region: LayoutRegion | undefined, change: object): LayoutRegion {
  return { ...region!, stores: region!.stores.map((store) => ({ ...store, ...change })) };
}

it('a cluster file needs no history: stores that stay keep theirs, and the others get the next version', () => {
  const wanted = [regionOf('us', ['us-1', 'us-3', 'us-4']), regionOf('ap', ['ap-1'])];
  const regions = withStoreHistory(before, wanted);
  expect(regions).toEqual([
    regionOf('us', ['us-1', 'us-3@3', 'us-4@3'], ['us-3@1-2', 'us-2@2-3']),
    regionOf('ap', ['ap-1@3']),
  ]);
  expect(findStoreHistoryProblems(before, regions)).toEqual([]);
});

it('a store keeps its correction until it gets another capacity', () => {
  const [us, eu] = before;
  const evened = withStoreHistory(before, [withStores(us, { correction: 1.1 }), eu!]);
  expect(evened[0]?.stores).toMatchObject([
    { joined: 3, correction: 1.1 },
    { joined: 3, correction: 1.1 },
  ]);
  expect(evened[0]?.formerStores).toHaveLength(3);
  expect(withStoreHistory(evened, before)[0]?.stores).toEqual(evened[0]?.stores);
  const larger = withStoreHistory(evened, [withStores(us, { capacity: 2 }), eu!]);
  expect(larger[0]?.stores[0]).toEqual({ ...us!.stores[0], capacity: 2, joined: 4 });
});
