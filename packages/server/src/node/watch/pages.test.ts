import type { StoreId } from '@meridian/core/base/ids';
import { expect, it, vi } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { PageFetcher } from './pages.ts';

it.each([
  ['is as fresh as its source was after the wait', {}, { freshAtMs: 20, ttlEvaluatedAtMs: 500 }],
  ['claims no freshness that its source does not know', { stalenessMs: null }, { freshAtMs: null }],
  ['brings back nothing expired if the clock of its source is behind', { clockMs: 100 }, { ttlEvaluatedAtMs: 399 }],
  ['may be one phase of the layout ahead', { epoch: 6 }, { epoch: 6 }],
  ['is rejected from two phases ahead', { epoch: 7 }, undefined],
  ['is rejected from two phases behind', { epoch: 3 }, undefined],
])('a page %s', async (_title, changes, expected) => {
  const readPage = async () => ({ epoch: 5, clockMs: 500, waitedMs: 30, stalenessMs: 110, ...changes });
  const views = { onPage: vi.fn(), onFailure: vi.fn() };
  const [clock, sleeps] = [{ timer: () => () => {} }, { uptimeMs: () => 100 }];
  const pages = new PageFetcher(
    stub({ clock, sleeps, self: { store: 'us' } }),
    stub({ readPage }),
    stub(views),
    stub({}),
  );
  const fetched = await pages.fetch(stub({ epoch: 5 }), 'us.a' as StoreId, stub({}), stub({ timeMs: 400 }));
  expect(fetched).toEqual(expected && expect.objectContaining(expected));
  expect(expected ? views.onPage : views.onFailure).toHaveBeenCalledWith('us.a');
});
