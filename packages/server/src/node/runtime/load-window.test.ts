import { expect, it } from 'vitest';
import type { Clock } from '../../ports/clock.ts';
import { LoadWindow } from './load-window.ts';

/** Begins all requests that have room, again and again, while each timer fires this late. Returns how many then run. */
function runningIf(lateMs: number, cleanUps = 0, places = 1): number {
  let [nowMs, running, timers] = [0, 0, [] as (() => void)[]];
  const clock = { monotonicMs: () => nowMs, timer: (_ms: number, fire: () => void) => timers.push(fire) };
  const window = new LoadWindow(clock as unknown as Clock, { isOn: true, rejectedCount: 0 });
  for (let count = 0; count < cleanUps; count++) void window.trackCleanUp(places, new Promise(() => {}));
  for (let looks = 0; looks < 100; looks++) {
    for (; running > 0; running--) window.onEnd(places);
    for (; window.freeSlots > 0; running++) window.onBegin(places);
    nowMs += 20 + lateMs;
    for (const fire of timers.splice(0)) fire();
  }
  return running;
}

it('lets thousands of requests wait for far replicas', () => expect(runningIf(0)).toBeGreaterThan(2_000));

it('runs few requests while the CPU is overloaded', () => expect(runningIf(100)).toBeLessThan(64));

it('gives way to clean-ups, but never stops', () => expect(runningIf(100, 500)).toBe(8));

it('runs fewer requests if they are large', () => expect(runningIf(100, 0, 50)).toBeLessThan(3));
