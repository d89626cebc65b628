import { expect, it } from 'vitest';
import { optionsOf } from '../cluster.testing.ts';
import { manualClock } from '../store/context.testing.ts';
import { Deadline, startRequest } from './deadline.ts';
import { hasWaitedTooLong } from './waiting.ts';

it('a stage gets its share of the time that is left, up to a limit, and ends with the permit of its write', () => {
  const clock = manualClock();
  const deadline = new Deadline(clock, 1_000, { leftMs: () => 0, end: () => {} });
  clock.nowMs = 200;
  expect([
    deadline.subDeadline(1 / 2).leftMs,
    deadline.subDeadline(1 / 2, 50).leftMs,
    deadline.subDeadline(1).isPermitExpired,
  ]).toEqual([400, 50, true]);
});

it('a request gets no more time by being passed on', () => {
  const clock = manualClock();
  const request = startRequest(clock, optionsOf({ timeoutMs: 1_000 }));
  clock.nowMs = 1_001;
  expect(startRequest(clock, request).deadline.isOver).toBe(true);
});

it.each([
  [99, 199, true],
  [100, 999, false],
  [99, 198, false],
])('a request with %i of 300 ms left gives way to one with %i ms: %s', (firstMs, lastMs, expected) => {
  const queued = (leftMs: number) => ({ deadline: new Deadline(manualClock(), leftMs), leftOnArrivalMs: 300 });
  expect(hasWaitedTooLong(queued(firstMs), queued(lastMs))).toBe(expected);
});
