import { expect, it, vi } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { Deadline } from './deadline.ts';
import { SharedTimeouts } from './shared-timeouts.ts';

it('shares a timer among close deadlines, and fails only the work that is late', async () => {
  const time = new VirtualTime();
  const clock = new ProcessClock(time, 0);
  const timer = vi.spyOn(clock, 'timer');
  const timeouts = new SharedTimeouts(clock);
  const beganAtMs = clock.monotonicMs();
  const ended: string[] = [];
  const race = (timeoutMs: number, work = new Promise<string>(() => {})) =>
    timeouts
      .race(new Deadline(clock, timeoutMs), work, () => new Error('late'))
      .catch((error: Error) => error.message)
      .then((outcome) => ended.push(`${timeoutMs}: ${outcome} at ${Math.round(clock.monotonicMs() - beganAtMs)}`));

  void race(1_000, Promise.resolve('done'));
  void race(1_001, Promise.reject(new Error('refused')));
  void race(1_004);
  void race(1_100);
  void race(500);
  await time.run(() => ended.length === 5);

  expect(timer).toHaveBeenCalledTimes(3);
  expect(ended.sort()).toEqual([
    '1000: done at 0',
    '1001: refused at 0',
    '1004: late at 1000',
    '1100: late at 1100',
    '500: late at 500',
  ]);
});
