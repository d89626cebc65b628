import { expect, it } from 'vitest';
import { REQUEST_KEEP_MS, REQUESTS_MAX } from './applied-requests.ts';
import { hasOverflowRecords, isIdempotencyKeyListFull, withOverflowMark } from './overflowed-requests.ts';
import { applied, value } from './register.testing.ts';

const LATER_MS = 100 * REQUEST_KEEP_MS;

it('counts only idempotency keys towards a full register', () => {
  const most = Array.from({ length: REQUESTS_MAX - 1 }, (_none, at) => applied(`${at}`, at));
  for (const hasIdempotencyKey of [true, false])
    expect(isIdempotencyKeyListFull([...most, applied('last', REQUESTS_MAX, { hasIdempotencyKey })])).toBe(
      hasIdempotencyKey,
    );
});

it('keeps one mark for as long as its latest renewal needs it, even if a clock is behind', () => {
  const marked = withOverflowMark(value(5, { requests: [applied('old', 1)] }), 0);
  expect([0, LATER_MS].map((nowMs) => hasOverflowRecords(marked, nowMs))).toEqual([true, false]);
  const renewed = withOverflowMark(withOverflowMark(marked, LATER_MS), 0);
  expect(hasOverflowRecords(renewed, LATER_MS)).toBe(true);
  expect(renewed.requests).toHaveLength(1);
});
