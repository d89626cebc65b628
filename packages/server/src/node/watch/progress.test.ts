import type { StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { progressAfterPage, progressFromCheckpoint, stalenessOf, type WatchProgress } from './progress.ts';

const [ONE, TWO] = ['us-1.a', 'us-2.a'] as [StoreId, StoreId];
const OFFSET = { sequence: 5, timeMs: 100, expiredUpTo: 0, untracedRemovalTimeSum: null, initialScanFrom: null };
const START = progressFromCheckpoint({
  offsets: new Map([
    [ONE, OFFSET],
    [TWO, OFFSET],
  ]),
} as never);

const after = (progress: WatchProgress, source: StoreId, more = {}) =>
  progressAfterPage(
    progress,
    {
      source,
      from: OFFSET,
      to: OFFSET,
      reset: null,
      isComplete: true,
      ttlEvaluatedAtMs: 100,
      freshAtMs: 10,
      watermark: new Map(),
      epoch: 1,
      ...more,
    } as never,
    2,
  );

it('has a watermark and a staleness only once all sources were read to their end, and goes by the oldest', () => {
  const partly = after(after(START, ONE), TWO, { isComplete: false });
  expect([partly.checkpoint.watermark, stalenessOf(partly, 50)]).toEqual([undefined, null]);
  const whole = after(partly, TWO, { freshAtMs: 30 });
  expect([whole.checkpoint.watermark?.epoch, stalenessOf(whole, 50)]).toEqual([1, 40]);
});

it.each([
  ['comes from another store', 6, { source: 'eu-1.a' }],
  ['asks for a reset', 3, { reset: 'removed' }],
  ['leaves a gap', 10, { from: { ...OFFSET, sequence: 6 } }],
  ['could show expired values again', 4, { ttlEvaluatedAtMs: 98 }],
])('stops at a page that %s, by rule %i', (_what, rule, page) => {
  expect(() => after(START, ONE, page)).toThrow(`rule ${rule} `);
});
