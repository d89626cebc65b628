import { expect, it } from 'vitest';
import { SendWindow } from './send-window.ts';

/** The window after 60 round trips of 100 ms, in each of which a share of it is sent over a link of this rate. */
function windowAt(bytesPerMs: number, share: number): number {
  const window = new SendWindow();
  let [nowMs, receivedBytes] = [100, 0];
  window.onUrgentSample({ sentAtMs: 0, arrivedAtMs: nowMs, receivedBytes });
  for (let round = 0; round < 60; round++) {
    const bytes = share * window.bytes;
    const rttMs = Math.max(100, bytes / bytesPerMs);
    window.onSent(bytes);
    nowMs += rttMs;
    for (let mark = 0; mark < 4; mark++) {
      nowMs += bytes / 4 / bytesPerMs;
      receivedBytes += bytes / 4;
      window.onSample({ sentAtMs: nowMs - rttMs, arrivedAtMs: nowMs, receivedBytes });
    }
  }
  return window.bytes;
}

it.each([200, 20_000])('the window fills a link of %i bytes a millisecond, with a queue of at most 40 ms', (rate) => {
  expect(windowAt(rate, 1) / rate).toSatisfy((ms: number) => ms >= 100 && ms <= 140);
});

it('the window has at most 32 MiB, and does not grow while it is not used', () => {
  expect([windowAt(1e9, 1), windowAt(1e9, 0.5)]).toEqual([32 * 1024 * 1024, 64 * 1024]);
});
