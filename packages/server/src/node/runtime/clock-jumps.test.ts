import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { ClockJumps } from './clock-jumps.ts';

it('notices a jump at once and only once, and takes neither a drift nor a late caller for one', () => {
  let [nowMs, aheadMs] = [0, 5_000];
  const jumps = new ClockJumps(stub({ monotonicMs: () => nowMs, wallMs: () => nowMs + aheadMs }), (ms) => ms > 100);
  for (; nowMs < 2_000; nowMs += 500) {
    aheadMs += 60;
    jumps.compare();
  }
  expect(jumps.lastAtMs(nowMs - 500)).toBe(-Infinity);
  aheadMs += 101;
  expect(jumps.lastAtMs(nowMs)).toBe(2_000);
  nowMs += 500;
  expect(jumps.lastAtMs(nowMs)).toBe(2_000);
});
