import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { Sleeps } from './sleeps.ts';

function machine() {
  const time = { nowMs: 0, aheadMs: 5_000 };
  const sleeps = new Sleeps(stub({ monotonicMs: () => time.nowMs, wallMs: () => time.nowMs + time.aheadMs }));
  const noticed: number[] = [];
  sleeps.listen((ms) => noticed.push(ms));
  return { time, sleeps, noticed };
}

it('notices a sleep at once and only once, and takes neither a drift nor a late caller for one', () => {
  const { time, sleeps, noticed } = machine();
  for (; time.nowMs < 2_000; time.nowMs += 500) {
    time.aheadMs += 60;
    sleeps.onTick();
  }
  expect(sleeps.jumpedAtMs(time.nowMs - 500)).toBe(-Infinity);
  time.aheadMs += 100;
  expect(sleeps.uptimeMs()).toBe(2_100);
  time.nowMs += 500;
  expect([sleeps.jumpedAtMs(time.nowMs), noticed]).toEqual([2_000, [100]]);
});

it('adds up the sleeps since a moment, and errs upwards for those that it has merged', () => {
  const { time, sleeps } = machine();
  for (let count = 0; count < 20; count++) {
    time.nowMs += 1_000;
    time.aheadMs += 100;
    sleeps.detectSleep();
  }
  const since = [20_001, 20_000, 17_500, 5_500, 3_500, 0].map((ms) => sleeps.sleptSinceMs(ms, time.nowMs));
  expect(since).toEqual([0, 100, 300, 1_500, 2_000, 2_000]);
});

it('notices a clock that is set back, and makes nothing younger by it', () => {
  const { time, sleeps, noticed } = machine();
  [time.nowMs, time.aheadMs] = [700, 0];
  expect([sleeps.jumpedAtMs(700), sleeps.sleptSinceMs(0, 700), sleeps.uptimeMs(), noticed]).toEqual([700, 0, 700, []]);
});
