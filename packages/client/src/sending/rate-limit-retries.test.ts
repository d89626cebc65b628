import { afterEach, expect, it, vi } from 'vitest';
import type { HttpRequest, HttpResponse } from '../http/messages.ts';
import { withRateLimitRetries } from './rate-limit-retries.ts';

afterEach(() => void vi.useRealTimers());

function answer(status: number, limit = ''): HttpResponse {
  const bytes = new TextEncoder().encode(JSON.stringify({ code: 'RATE_LIMITED', limit }));
  return { status, headers: new Headers({ 'retry-after': '1' }), bytes };
}

const BATCHED_READS = { routedLike: '/kv/k', repeated: 'none' } as const;

it.each<[string, Partial<HttpRequest>, HttpResponse, number]>([
  ['a call is resent after a rate limit', {}, answer(429), 200],
  ['a call is not resent if its time would end first', { timeoutMs: 900 }, answer(429), 429],
  ['a call is not resent after another error', {}, answer(503), 503],
  ['batched reads are resent to an overloaded node', BATCHED_READS, answer(429, 'nodeLoad'), 200],
  ['batched reads are not resent together after a rate limit', BATCHED_READS, answer(429), 429],
  ['batched writes are resent together after a rate limit', { routedLike: '/kv/k' }, answer(429), 200],
])('%s', async (_what, fields, first, status) => {
  vi.useFakeTimers();
  const send = vi.fn(async () => answer(200)).mockResolvedValueOnce(first);
  const response = withRateLimitRetries({ endpoint: 'http://a', send }, 10_000).send({
    method: 'PUT',
    path: '/kv/k',
    ...fields,
  });
  await vi.advanceTimersByTimeAsync(2_000);
  expect((await response).status).toBe(status);
});
