import type { Coroutine } from '@meridian/core/base/coroutine';
import { describe, expect, it } from 'vitest';
import { KeptLog } from '../../../../../test/conformance/transport-networks.ts';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { onStore } from '../store/store.testing.ts';
import { firstSuccess, inBackground, inParallel, inTimeSlices, withTimeout } from './timing.ts';

async function inTime<Result>(play: (clock: ProcessClock, time: VirtualTime) => Promise<Result>): Promise<Result> {
  const time = new VirtualTime();
  let isDone = false;
  const played = play(new ProcessClock(time, 0), time).finally(() => {
    isDone = true;
  });
  played.catch(() => undefined);
  await time.run(() => isDone);
  return played;
}

describe('the first success', () => {
  it('comes from the first attempt alone if it is quick', () =>
    inTime(async (clock, time) => {
      const started: number[] = [];
      const attempt = (name: number, tookMs: number) => ({
        hedgeDelayMs: 100,
        run: () => {
          started.push(name);
          return time.sleep(tookMs).then(() => name);
        },
      });
      expect(await firstSuccess(clock, [attempt(1, 90), attempt(2, 1)])).toBe(1);
      expect(started).toEqual([1]);
      expect(await firstSuccess(clock, [attempt(3, 500), attempt(4, 10)])).toBe(4);
      expect(Math.round(time.nowMs)).toBe(90 + 100 + 10);
      await time.sleep(1_000);
      expect(started).toEqual([1, 3, 4]);
    }));

  it('starts the next attempt as soon as one fails, and fails with the last', () =>
    inTime(async (clock, time) => {
      const failing = (name: string) => ({
        hedgeDelayMs: 1_000,
        run: () => time.sleep(5).then(() => Promise.reject(new Error(name))),
      });
      await expect(firstSuccess(clock, [failing('one'), failing('two')])).rejects.toThrow('two');
      expect(time.nowMs).toBe(10);
    }));
});

describe('a deadline', () => {
  it('returns the result if it comes in time, else the error, and does not stop the work', () =>
    inTime(async (clock, time) => {
      let ended = 0;
      const work = (tookMs: number) => time.sleep(tookMs).then(() => ++ended);
      const late = () => new Error('late');
      expect(await withTimeout(clock, 10, work(5), late)).toBe(1);
      await expect(withTimeout(clock, 10, work(20), late)).rejects.toThrow('late');
      expect(ended).toBe(1);
      await time.sleep(20);
      expect(ended).toBe(2);
      await expect(withTimeout(clock, 10, Promise.reject(new Error('own')), late)).rejects.toThrow('own');
      await expect(withTimeout(clock, -5, work(1), late)).rejects.toThrow('late');
    }));
});

describe('background work', () => {
  it('that fails again and again is logged less and less often, until it succeeds', async () => {
    const log = new KeptLog();
    const run = async (work: Promise<unknown>) => {
      inBackground(log, 'merging', work);
      await work.catch(() => undefined);
    };
    for (let at = 0; at < 100; at++) await run(Promise.reject(new Error('full')));
    expect(log.lines).toHaveLength(7);
    expect(log.lines.at(-1)).toBe(
      'warn a background job failed; if this repeats, check meridian status {"event":"job.failed","what":"merging","reason":"full","times":64}',
    );
    await run(Promise.resolve());
    await run(Promise.reject(new Error('full')));
    expect(log.lines.at(-1)).toContain('"times":1}');
  });
});

it('long work in steps lets others have a turn every few milliseconds', async () => {
  const events: string[] = [];
  let nowMs = 0;
  const clock = {
    wallMs: () => 0,
    monotonicMs: () => nowMs,
    timer: () => () => undefined,
    soon: (fire: () => void) => {
      events.push('others');
      fire();
    },
  };
  function* work(): Coroutine<string> {
    for (const step of ['one', 'two', 'three', 'four']) {
      nowMs += 6;
      events.push(step);
      yield;
    }
    return 'done';
  }
  expect(await inTimeSlices(clock, work())).toBe('done');
  expect(events).toEqual(['one', 'two', 'others', 'three', 'four', 'others']);
});

it('parallel work begins nothing after a failure, and throws it when the rest has ended', () =>
  onStore(async ({ time }) => {
    const ended: number[] = [];
    const working = inParallel([10, 20, 1], 2, async (ms) => {
      await time.sleep(ms);
      if (ms === 10) throw new Error('it fails');
      ended.push(ms);
    });
    await expect(working).rejects.toThrow('it fails');
    expect(ended).toEqual([20]);
  }));
