import { availableParallelism } from 'node:os';
import { expect, it, onTestFinished, vi } from 'vitest';
import { type CpuCounters, CpuLoad } from './cpu-load.ts';
import { systemClock } from './system-clock.ts';

/** Returns a function that lets time pass, in which the counters grow at the given rates. */
function measuring(cores: number, read = (load: CpuLoad): unknown => load.stats()) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const counters = { cores, loopMs: 500, processMs: 700, idleMs: 9_000 };
  const load = new CpuLoad(systemClock, (): CpuCounters => counters);
  load.start();
  onTestFinished(() => load.stop());
  return (seconds: number, loop: number, own: number, idle: number) => {
    for (let second = 0; second < seconds; second++) {
      counters.loopMs += 1_000 * loop;
      counters.processMs += 1_000 * own;
      counters.idleMs += 1_000 * idle;
      vi.advanceTimersByTime(1_000);
    }
    return read(load);
  };
}

it('tells the load of the last minute, and none of a start', () => {
  const after = measuring(16);
  expect(after(9, 1, 1.5, 14)).toBeNull();
  expect(after(11, 1, 1.5, 14)).toEqual({ cores: 16, idleCores: 14, busyShare: 1 });
  expect(after(60, 0.25, 0.5, 3)).toEqual({ cores: 16, idleCores: 3, busyShare: 0.25 });
});

it('tells the CPU time of the process in percent of one core', () => {
  const after = measuring(16, (load) => load.processPercent());
  expect([after(9, 1, 1.5, 14), after(11, 1, 1.5, 14), after(60, 0.25, 0.5, 3)]).toEqual([null, 150, 50]);
});

it('counts only the idle cores that a container may use', () => {
  expect(measuring(2)(20, 1, 1.25, 60)).toEqual({ cores: 2, idleCores: 0.75, busyShare: 1 });
});

it('sees the work of the real event loop', async () => {
  const ticks: (() => void)[] = [];
  const timer = (_ms: number, tick: () => void) => {
    ticks.push(tick);
    return () => undefined;
  };
  const load = new CpuLoad({ ...systemClock, timer });
  await new Promise(setImmediate);
  load.start();
  for (const untilMs = performance.now() + 20; performance.now() < untilMs;);
  ticks[0]?.();
  expect(load.stats()?.cores).toBe(availableParallelism());
  expect(load.stats()?.busyShare).toBeGreaterThan(0.5);
});

it.each([
  [undefined, 9_000],
  [9_000, undefined],
])('tells no load if the idle time was %s and is %s', (before, now) => {
  const counters = { cores: 2, loopMs: 0, processMs: 0, idleMs: before };
  const load = new CpuLoad({ ...systemClock, timer: () => () => {} }, () => counters);
  load.start();
  load.start();
  counters.idleMs = now;
  expect(load.stats()).toBeNull();
});
