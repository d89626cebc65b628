import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { inTimeSlices, WorkQueue } from './time-slices.ts';

function* steps(count: number, onStep: () => void = () => {}): Generator<void, number> {
  for (let step = 0; step < count; step++) {
    onStep();
    yield;
  }
  return count;
}

describe('inTurns', () => {
  it('does work without a pause at once', () => {
    expect(inTimeSlices(steps(0))).toBe(0);
  });

  it('lets other work go on during longer work', async () => {
    let turns = 0;
    let isDone = false;
    const slowStep = () => {
      const untilMs = performance.now() + 1;
      while (performance.now() < untilMs);
    };
    const work = Promise.resolve(inTimeSlices(steps(20, slowStep))).then(() => {
      isDone = true;
    });
    for (; !isDone; turns++) await nextTurn();
    await work;
    expect(turns).toBeGreaterThan(5);
  });

  it('alternates between several', async () => {
    const order: string[] = [];
    await Promise.all(['a', 'b'].map(async (name) => inTimeSlices(steps(3, () => order.push(name)))));
    expect(order).toEqual(['a', 'b', 'a', 'b', 'a', 'b']);
  });

  it('fails where the work fails, at once or later', async () => {
    const failing = (after: number) =>
      (function* (): Generator<void, never> {
        yield* steps(after);
        throw new Error('no');
      })();
    expect(() => inTimeSlices(failing(0))).toThrow('no');
    await expect(inTimeSlices(failing(2))).rejects.toThrow('no');
    expect(await inTimeSlices(steps(2))).toBe(2);
  });
});

describe('a queue of work', () => {
  it('gets one share of the time, however many tasks it has, and keeps their order', async () => {
    let nowMs = performance.now();
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    onTestFinished(() => clock.mockRestore());
    await nextTurn();
    const order: string[] = [];
    const task = (name: string) => () => {
      nowMs += 5;
      order.push(name);
    };
    const [greedy, modest] = [new WorkQueue(), new WorkQueue()];
    await Promise.all([
      ...['1', '2', '3', '4'].map(async (name) => greedy.call(task(name))),
      modest.call(task('other')),
    ]);
    expect(order).toEqual(['1', '2', 'other', '3', '4']);
  });
});
