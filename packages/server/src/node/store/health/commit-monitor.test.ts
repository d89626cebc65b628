import { expect, it } from 'vitest';
import { CommitMonitor } from './commit-monitor.ts';

it('a disk is stalled after five ticks without a commit, and well after two quick ones in a row that have written', () => {
  let nowMs = 0;
  const monitor = new CommitMonitor(() => nowMs);
  const tick = () => {
    monitor.onTick();
    return monitor.isStalled;
  };
  const commit = (ms: number, hasWritten = true) => {
    monitor.onUpdateStarted();
    nowMs += ms;
    monitor.onUpdateFinished(hasWritten);
    return tick();
  };
  expect(Array.from({ length: 5 }, tick)).not.toContain(true);
  monitor.onUpdateStarted();
  expect(Array.from({ length: 5 }, tick)).toEqual([false, false, false, false, true]);
  monitor.onUpdateFinished(false);
  expect([commit(1), commit(751), commit(1), commit(1, false), commit(750)]).toEqual([true, true, true, true, false]);
});
