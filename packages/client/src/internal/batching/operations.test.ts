import { expect, it } from 'vitest';
import type { HttpRequest } from '../../connection.ts';
import { GUESS } from '../../guess.ts';
import { SKIPS_QUEUE } from '../../slots.ts';
import { TURN } from '../../turn.ts';
import { fitsInBatch } from './operations.ts';

it.each<[string, boolean, Partial<HttpRequest>, object]>([
  ['a context', true, { headers: { 'meridian-context': 'c' } }, {}],
  ['only undefined extras', true, { headers: { 'if-match': undefined }, query: { stale: undefined } }, {}],
  ['a condition', false, { headers: { 'if-match': '*' } }, {}],
  ['a query', false, { query: { stale: 1 } }, {}],
  ['bytes', false, { body: new Uint8Array(1) }, {}],
  ['a large body', false, { body: 'x'.repeat(8_193) }, {}],
  ['a signal', false, {}, { signal: new AbortController().signal }],
  ['a reservation', false, {}, { [TURN]: 'one' }],
  ['an optimistic read', false, {}, { [GUESS]: true }],
  ['leave to skip the queue', false, {}, { [SKIPS_QUEUE]: true }],
])('a call with %s can join a batch: %s', (_what, fits, request, options) => {
  expect(fitsInBatch({ method: 'PUT', path: '/kv/k', ...request }, options)).toBe(fits);
});
