import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { SharingSupport } from './sharing-support.ts';

let support: SharingSupport;
beforeEach(() => {
  vi.useFakeTimers();
  support = new SharingSupport();
  support.onOffer(true);
});
afterEach(() => void vi.useRealTimers());

/** Completes a response whose frames left the node, and arrived here, so far apart. */
function respond(gapAtNodeMs: number, gapHereMs: number, tookMs = 100): string {
  vi.advanceTimersByTime(101);
  support.onSuccess(performance.now() - tookMs, gapAtNodeMs, gapHereMs);
  return support.decide(false);
}

it('stops sharing for a minute after three responses in a row were buffered', () => {
  const gaps = [0, 0, 80, 0, 0, 0];
  expect(gaps.map((gapHereMs) => respond(80, gapHereMs))).toEqual([...Array(5).fill('share'), 'alone']);
  vi.advanceTimersByTime(60_000);
  expect(support.decide(false)).toBe('ask');
});

it('stops at once if a response was held back for long', () => expect(respond(600, 0, 700)).toBe('alone'));

it('does not take quick responses, or one stall of the process, for buffering', () => {
  for (let count = 0; count < 5; count++) expect([respond(5, 0), respond(80, 0, 5_000)]).toEqual(['share', 'share']);
});

it('doubles its pause while outer requests keep failing', () => {
  const pauses = [10_000, 20_000, 40_000].map((pauseMs) => {
    for (let concurrent = 0; concurrent < 3; concurrent++) support.onFailure();
    vi.advanceTimersByTime(pauseMs - 1);
    const before = support.decide(false);
    vi.advanceTimersByTime(1);
    return [before, support.decide(false)];
  });
  expect(pauses).toEqual(Array(3).fill(['alone', 'ask']));
});
