import { describe, expect, it } from 'vitest';
import { jitteredBackoffMs } from './backoff.ts';

const drawing = (uint32: number) => ({ uint32: () => uint32, id: () => '' });

describe('the pause before the next connection attempt', () => {
  it('doubles from the minimum to the maximum', () => {
    const pauses = [0, 1, 2, 3, 4, 5, 6, 1000].map((failures) =>
      jitteredBackoffMs(failures, 100, 3_000, drawing(2 ** 32 - 1)),
    );
    expect(pauses.map(Math.round)).toEqual([100, 200, 400, 800, 1_600, 3_000, 3_000, 3_000]);
  });

  it('is half random', () => {
    expect(jitteredBackoffMs(2, 100, 3_000, drawing(0))).toBe(200);
    expect(jitteredBackoffMs(2, 100, 3_000, drawing(2 ** 31))).toBe(300);
  });
});
