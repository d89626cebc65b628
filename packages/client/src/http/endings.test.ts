import { expect, it } from 'vitest';
import { MeridianUnreachableError } from '../api/errors.ts';
import { classifyRequest, classifyResponse, classifySendError, isOverload } from './endings.ts';
import type { HttpRequest } from './messages.ts';
import { answer } from './responses.testing.ts';

const KEY = { 'idempotency-key': 'one' };
const [REGION, TICKET] = [{ 'meridian-region': 'us' }, { 'meridian-ticket': '1.epoch' }];

it.each<[Partial<HttpRequest>, string]>([
  [{ repeated: 'none' }, 'read'],
  [{}, 'plain'],
  [{ repeated: 'same' }, 'repeatable'],
  [{ headers: KEY }, 'keyed'],
  [{ headers: KEY, onDoubt: () => {} }, 'repeatable'],
])('a POST with %o is %s', (request, kind) => {
  expect(classifyRequest({ method: 'POST', path: '/kv/k', ...request })).toBe(kind);
});

it.each([
  ['a success of a lookup from a node', { isLookup: true }, answer(200, {}, REGION), 'done'],
  ['a success of a lookup from another server', { isLookup: true }, answer(200), 'rejected'],
  ['a failure of a lookup at a node', { isLookup: true }, answer(504, { code: 'OUTCOME_UNKNOWN' }, REGION), 'unknown'],
  ['a stored rejection of a retry', { isRetry: true }, answer(409, {}, TICKET), 'done'],
  ['a rejection of a retry that is not stored', { isRetry: true }, answer(409), 'rejected'],
  ['a rejection of a first attempt in a strong namespace', {}, answer(409, {}, TICKET), 'postponed'],
  ['an unknown outcome in a strong namespace', {}, answer(504, { code: 'OUTCOME_UNKNOWN' }, TICKET), 'unknown'],
  ['a rate limit', {}, answer(429), 'postponed'],
  ["a proxy's 408", {}, answer(408), 'gateway'],
  ["a node's 408", {}, answer(408, { code: 'REQUEST_TIMEOUT' }), 'declined'],
])('classifies %s', (_what, attempt, response, ending) => expect(classifyResponse(response, attempt)).toBe(ending));

const unsent = (code: string) =>
  new MeridianUnreachableError('a', code, { isTimeout: false, wasSent: false, cause: { code } });

it.each([
  ['an unexpected error', 'plain', new Error('odd'), 'unknown'],
  ['a reset during the handshake', 'read', unsent('ECONNRESET'), 'broken'],
  ['a reset during the handshake', 'plain', unsent('ECONNRESET'), 'unsent'],
  ['a refused connection', 'read', unsent('ECONNREFUSED'), 'unsent'],
] as const)('classifies %s of a %s call', (_what, kind, error, ending) => {
  expect(classifySendError(error, kind)).toBe(ending);
});

it.each([
  [429, 'nodeLoad', true],
  [429, 'requests', false],
  [503, 'nodeLoad', false],
])('takes %i with the limit %s for overload: %s', (status, limit, expected) => {
  expect(isOverload(answer(status, { limit }))).toBe(expected);
});
