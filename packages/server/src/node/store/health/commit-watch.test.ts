import { expect, it } from 'vitest';
import { CommitWatch } from './commit-watch.ts';

it('a disk is stalled after five ticks without a commit, and well after two quick ones in a row that have written', () => {
  let nowMs = 0;
  const watch = new CommitWatch(() => nowMs);
  const tick = () => {
    watch.onTick();
    return watch.isStalled;
  };
  const commit = (ms: number, hasWritten = true) => {
    watch.onBegin();
    nowMs += ms;
    watch.onEnd(hasWritten);
    return tick();
  };
  expect(Array.from({ length: 5 }, tick)).not.toContain(true);
  watch.onBegin();
  expect(Array.from({ length: 5 }, tick)).toEqual([false, false, false, false, true]);
  watch.onEnd(false);
  expect([commit(1), commit(751), commit(1), commit(1, false), commit(750)]).toEqual([true, true, true, true, false]);
});
