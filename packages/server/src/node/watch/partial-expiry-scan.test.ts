import type { SourceOffset } from '@meridian/core/replication/watch/offset';
import { expect, it } from 'vitest';
import { toWantedKeys } from './page.ts';
import { PartialExpiryScan } from './partial-expiry-scan.ts';

it('walks all keys of a source, waits while it is away, and begins again after a reset', async () => {
  const pageTo = (initialScanFrom: string | null, more = {}) => ({
    to: { initialScanFrom },
    lastPartialExpiryMs: 0,
    ...more,
  });
  const responses = [
    pageTo(null),
    pageTo('m', { lastPartialExpiryMs: 9 }),
    undefined,
    { reset: 'removed' },
    pageTo(null),
    pageTo(null, { isComplete: true }),
  ];
  const askedFrom: unknown[] = [];
  const pages = {
    fetch: async (_view: unknown, _source: string, _keys: unknown, from: SourceOffset | null) =>
      responses[askedFrom.push(from?.initialScanFrom) - 1],
    renderEntries: async (_view: unknown, page: unknown) => [page],
  };
  const review = new PartialExpiryScan({ sources: ['us-1.a'] } as never);
  for (const hasRead of [true, true, false, false, true, true]) {
    expect(review.isDone).toBe(false);
    expect(await review.readNextPages(pages as never, toWantedKeys([]))).toBe(hasRead);
  }
  expect(askedFrom).toEqual([undefined, '', 'm', 'm', undefined, '']);
  expect([review.isDone, review.lastPartialExpiryMs]).toEqual([true, 9]);
});
