import { expect, it } from 'vitest';
import { shareDone } from './expected-times.ts';

it.each([
  [0, false, 0],
  [4, false, 0.4],
  [100, false, 0.72],
  [1, true, 0.8],
])('a slow file that has run for %d s (done: %s) counts by its expected time', (runningSeconds, isDone, share) => {
  const waiting = ['a', 'b'].map((path) => ({ path, runningSeconds: 0, isDone: false }));
  expect(shareDone({ '*': 1, slow: 8 }, [{ path: 'slow', runningSeconds, isDone }, ...waiting])).toBeCloseTo(share);
});
