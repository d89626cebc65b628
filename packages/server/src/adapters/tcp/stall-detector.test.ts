import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../system/system-clock.ts';
import { StallDetector } from './stall-detector.ts';

describe('a detector of stalls', () => {
  function watch(isExpected = () => true) {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const onStall = vi.fn();
    const detector = new StallDetector(systemClock, 1_000, isExpected, onStall);
    detector.start();
    const stallsAfter = (ms: number) => {
      vi.advanceTimersByTime(ms);
      return onStall.mock.calls.length;
    };
    return { detector, stallsAfter };
  }

  it('reports once, when its whole limit has passed since the last progress', () => {
    const { detector, stallsAfter } = watch();
    stallsAfter(1_000);
    detector.recordProgress();
    expect([stallsAfter(1_000), stallsAfter(250), stallsAfter(10_000)]).toEqual([0, 1, 1]);
  });

  it('counts anew after a moment in which nothing was expected', () => {
    const isExpected = vi.fn(() => true);
    const { stallsAfter } = watch(isExpected);
    stallsAfter(1_000);
    isExpected.mockReturnValueOnce(false);
    expect([stallsAfter(1_250), stallsAfter(250)]).toEqual([0, 1]);
  });

  it('is silent once it is stopped', () => {
    const { detector, stallsAfter } = watch();
    detector.stop();
    expect(stallsAfter(10_000)).toBe(0);
  });
});
