import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from './system-clock.ts';

describe('the system clock', () => {
  it('never fires a timer before its delay has passed', async () => {
    const earlyMs: number[] = [];
    const delaysMs = Array.from({ length: 300 }, (_, at) => (at % 40) + (at % 7) / 7);
    await Promise.all(
      delaysMs.map(
        (delayMs) =>
          new Promise<void>((done) => {
            const fromMs = systemClock.monotonicMs();
            systemClock.timer(delayMs, () => {
              const tookMs = systemClock.monotonicMs() - fromMs;
              if (tookMs < delayMs) earlyMs.push(delayMs - tookMs);
              done();
            });
          }),
      ),
    );
    expect(earlyMs).toEqual([]);
  });

  it('does not fire a cancelled timer', async () => {
    let fired = 0;
    const cancels = [0, 1, 5].map((delayMs) => systemClock.timer(delayMs, () => fired++));
    for (const cancel of cancels) cancel();
    await new Promise((done) => systemClock.timer(20, () => done(undefined)));
    expect(fired).toBe(0);
    for (const cancel of cancels) cancel();
  });

  it('waits for a delay that Node itself would shorten to a millisecond', async () => {
    let fired = false;
    const cancel = systemClock.timer(2 ** 31, () => {
      fired = true;
    });
    await new Promise((done) => systemClock.timer(20, () => done(undefined)));
    cancel();
    expect(fired).toBe(false);
  });

  it('calls `soon` functions after everything else of this tick', async () => {
    const order: string[] = [];
    await new Promise<void>((done) => {
      systemClock.soon(() => {
        order.push('soon');
        done();
      });
      queueMicrotask(() => order.push('microtask'));
      process.nextTick(() => order.push('tick'));
    });
    expect(order.at(-1)).toBe('soon');
    expect(order).toHaveLength(3);
  });
});

it('a timer of a month sleeps as long as Node allows, and then for the rest', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const fire = vi.fn();
  systemClock.timer(30 * 24 * 3_600_000, fire);
  vi.advanceTimersToNextTimer();
  expect(fire).not.toHaveBeenCalled();
  vi.advanceTimersToNextTimer();
  expect(fire).toHaveBeenCalledOnce();
});

it('gives Node no negative delay, for which it would print a warning', async () => {
  const started = vi.spyOn(globalThis, 'setTimeout');
  onTestFinished(() => started.mockRestore());
  await new Promise<void>((done) => systemClock.timer(-5, done));
  expect(started.mock.calls[0]?.[1]).toBe(0);
});
