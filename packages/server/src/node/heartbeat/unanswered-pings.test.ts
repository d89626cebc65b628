import type { NodeName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { manualClock } from '../store/context.testing.ts';
import { UnansweredPings } from './unanswered-pings.ts';

const PEER = 'eu-1' as NodeName;

/** Sends a ping with each of the wall times, and lets half a second pass after each. */
function afterPings(wallTimes: readonly number[]): UnansweredPings {
  const clock = manualClock();
  const pings = new UnansweredPings(clock);
  for (const wallMs of wallTimes) {
    pings.add(PEER, wallMs);
    clock.nowMs += 500;
  }
  return pings;
}

it('a pong measures its own ping, and ends the wait for earlier ones', () => {
  const pings = afterPings([1, 2, 3]);
  expect(pings.onPong(PEER, 2)).toBe(1_000);
  expect([1, 2, 3].map((wallMs) => pings.has(PEER, wallMs))).toEqual([false, false, true]);
  expect(pings.onPong(PEER, 1)).toBeUndefined();
});

it('a wall time that comes again stands for the later ping', () => {
  const pings = afterPings([1, 2, 1]);
  expect(pings.onPong(PEER, 1)).toBe(500);
  expect(pings.has(PEER, 2)).toBe(false);
});

it('only the pings of ten seconds are kept', () => {
  const pings = afterPings(Array.from({ length: 21 }, (_none, at) => at));
  expect([0, 1].map((wallMs) => pings.has(PEER, wallMs))).toEqual([false, true]);
});
