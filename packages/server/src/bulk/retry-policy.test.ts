import { MeridianRequestError, MeridianUnreachableError } from '@meridian/client/api/errors';
import { expect, it } from 'vitest';
import { RetryPolicy, withRetries } from './retry-policy.ts';

const DOUBLING = [200, 400, 800, 1_600, 3_200];

it.each([
  [new MeridianUnreachableError('us-1', 'it is down', { isTimeout: false, wasSent: false }), DOUBLING],
  [new MeridianRequestError(504, 'OUTCOME_UNKNOWN', ''), DOUBLING],
  [new MeridianRequestError(429, 'RATE_LIMITED', ''), new Array(600).fill(1_000)],
  [new MeridianRequestError(403, 'FORBIDDEN', ''), []],
  [new MeridianRequestError(409, 'UPGRADE_NOT_READY', ''), []],
  [new Error('a mistake'), []],
])('retries only for as long as that can help after %s', async (error, expected) => {
  const pauses: number[] = [];
  const pause = async (ms: number) => expect(pauses.push(ms)).toBeLessThanOrEqual(expected.length);
  await expect(withRetries(() => Promise.reject(error), pause)).rejects.toBe(error);
  expect(pauses).toEqual(expected);
});

it('pauses for at most five seconds, and starts afresh when a row gets through', () => {
  const policy = new RetryPolicy(7);
  expect([2, 2, 2, 2, 2, 2, 1].map((left) => policy.nextDelayMs(undefined, left))).toEqual([...DOUBLING, 5_000, 200]);
});
