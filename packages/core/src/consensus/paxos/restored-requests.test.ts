import { expect, it } from 'vitest';
import { versionByClock } from '../../cluster/definitions/namespace-changes.ts';
import { placeholderTombstone } from '../transactions/markers.ts';
import { isIdempotencyKeyExpired, REQUEST_KEEP_MS, REQUESTS_MAX } from './applied-requests.ts';
import { applied, value } from './register.testing.ts';
import type { AppliedRequest } from './register.ts';
import {
  extractRestoredMetadata,
  RESTORED_REQUESTS_MAX,
  restoredVersionBase,
  withRestoredRequests,
} from './restored-requests.ts';

const NOW_MS = 100 * REQUEST_KEEP_MS;
const pastWith = (...requests: AppliedRequest[]) => value(9, { requests });
const idsOf = (requests: readonly AppliedRequest[] = []) => requests.map(({ id }) => id);

it('takes from a backup only the idempotency keys that were still in force', () => {
  const stored = pastWith(
    applied('old', 1),
    applied('own', 2, { timeMs: NOW_MS, hasIdempotencyKey: false }),
    applied('new', 3, { timeMs: NOW_MS }),
  );
  expect(extractRestoredMetadata(stored, NOW_MS)).toMatchObject({ version: 9, body: null, requests: [{ id: 'new' }] });
  expect(extractRestoredMetadata(placeholderTombstone(1), NOW_MS)).toBeUndefined();
});

it('adds each missing request once, under a version of its own, and remembers it however old the backup is', () => {
  const requests = withRestoredRequests([applied('a', 2)], pastWith(applied('a', 1), applied('b', 2)), NOW_MS);
  expect(requests).toMatchObject([
    { id: 'a', version: 2 },
    { id: 'b', version: 3 },
  ]);
  expect(isIdempotencyKeyExpired(requests[1] as AppliedRequest, NOW_MS + REQUEST_KEEP_MS - 1)).toBe(false);
});

const many = (name: string, length: number) => Array.from({ length }, (_none, at) => applied(name + at, 10 + at));

it.each([0, REQUESTS_MAX])('adds all requests of a full register, and its mark, beside %i others', (others) => {
  const [kept, past] = [many('new', others), [...many('old', REQUESTS_MAX), applied('*', 5_000)]];
  expect(idsOf(withRestoredRequests(kept, pastWith(...past), NOW_MS)).sort()).toEqual(idsOf([...kept, ...past]).sort());
});

it('adds the mark and the newest requests if there is no room for all', () => {
  const kept = many('new', RESTORED_REQUESTS_MAX - 1);
  const past = pastWith(applied('*', 1), applied('a', 2), applied('b', 3));
  expect(idsOf(withRestoredRequests(kept, past, NOW_MS))).toEqual(['*', 'b', ...idsOf(kept)]);
});

it('remembers a request that the register still has for as long as one that it adds', () => {
  const requests = withRestoredRequests([applied('*', 1), applied('other', 2)], pastWith(applied('*', 1)), NOW_MS);
  expect(requests.map((one) => isIdempotencyKeyExpired(one, NOW_MS + REQUEST_KEEP_MS - 1))).toEqual([false, true]);
});

it('adds nothing to the idempotency record of a transaction', () => {
  const kept = [applied('a', 1, { answer: Uint8Array.of(1) })];
  expect(withRestoredRequests(kept, pastWith(applied('b', 2)), NOW_MS)).toEqual(kept);
});

it.each([
  [9, NOW_MS, 9],
  [8, NOW_MS, versionByClock(NOW_MS)],
  [8, 0, 9],
])('restores version 9 over version %i, at the time %i, above %i', (reached, wallMs, base) => {
  expect(restoredVersionBase(reached, pastWith(), wallMs)).toBe(base);
});
