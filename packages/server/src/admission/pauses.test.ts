import { expect, it, onTestFinished, vi } from 'vitest';
import { PauseDetector } from './pauses.ts';

it('notices that the machine was suspended for long enough, and remembers that for five seconds', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const pauses = new PauseDetector(1_000);
  const wasPaused = (suspendedMs: number, awakeMs: number): boolean => {
    vi.setSystemTime(Date.now() + suspendedMs).advanceTimersByTime(awakeMs);
    return pauses.wasRecentlyPaused();
  };
  expect([wasPaused(0, 10_000), wasPaused(999, 250)]).toEqual([false, false]);
  expect([wasPaused(1_000, 250), wasPaused(0, 4_999), wasPaused(0, 1)]).toEqual([true, true, false]);
  pauses.close();
  expect(vi.getTimerCount()).toBe(0);
});
