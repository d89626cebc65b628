import { expect, it } from 'vitest';
import { PING_MS } from '../runtime/limits.ts';
import { onStore } from '../store/store.testing.ts';
import { GradeTracker, WELL } from './grade.ts';
import { LATE_MS } from './link-monitor.ts';
import { PauseMonitor } from './pause-monitor.ts';

it.each([
  ['runs all the time', [0, 0, 0, 0, 0, 0], false],
  ['has paused for a second', [1_500], false],
  ['has paused for two seconds', [2_500], true],
  ['runs only just in time for each tick', Array<number>(8).fill(PING_MS - 1), true],
])('judges a process that %s', (_what, pausesMs, isDoubted) =>
  onStore(async ({ clock, time }) => {
    const grading = new GradeTracker(LATE_MS);
    const monitor = new PauseMonitor(clock, grading);
    monitor.onTick();
    for (const ms of pausesMs) {
      clock.pause();
      await time.sleep(ms);
      clock.resume();
      await time.sleep(PING_MS - ms);
      monitor.onTick();
    }
    expect(grading.grade !== WELL).toBe(isDoubted);
  }),
);
