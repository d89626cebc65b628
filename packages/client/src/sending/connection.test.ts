import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { HttpRequest, HttpResponse } from '../http/messages.ts';
import { answer } from '../http/responses.testing.ts';
import { NoResponse, type OutgoingRequest } from '../transport/transport.ts';
import { HttpConnection, slotRequestOf } from './connection.ts';

const GET: HttpRequest = { method: 'GET', path: '/kv/k' };
const PUT: HttpRequest = { method: 'PUT', path: '/kv/k' };
const lost = (wasSent: boolean, thrown?: unknown) => new NoResponse({ cause: thrown, reason: 'lost', wasSent }, thrown);

/** Its requests get the replies in order, and errors among them are thrown. Later requests wait until they are aborted. */
function connectionWith(...replies: (HttpResponse | Error)[]) {
  const sent: OutgoingRequest[] = [];
  const send = (request: OutgoingRequest) => {
    const reply = replies[sent.push(request) - 1];
    const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>();
    if (reply instanceof Error) reject(reply);
    else if (reply) resolve(reply);
    return { response: promise, abort: () => reject(lost(true)) };
  };
  const network = { transportTo: () => ({ send }), bypassesFetch: true, close: async () => {} };
  return { connection: new HttpConnection('http://a', 1_000, network), sent };
}

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

it.each([
  ['a read whose connection breaks', 2, GET, lost(true)],
  ['a read that reaches no node', 1, GET, lost(false)],
  ['a write whose connection breaks', 1, PUT, lost(true)],
  ['a read in the plain format that a node rejects', 1, GET, answer(405)],
  ['a read in the plain format that a gateway forbids', 1, GET, answer(403)],
])('sends %s %i time(s)', async (_what, count, request, reply) => {
  const { connection, sent } = connectionWith(reply, answer(200));
  await connection.send(request).catch(() => undefined);
  expect(sent).toHaveLength(count);
});

it('keeps the proxy-safe format for writes after it was rejected only for a lookup', async () => {
  const { connection, sent } = connectionWith(answer(405), answer(404), answer(200));
  await connection.attempt({ ...PUT, isLookup: true });
  await connection.attempt(PUT);
  expect(sent.map(({ method }) => method)).toEqual(['POST', 'PUT', 'POST']);
});

it("keeps the proxy-safe form after a browser's hidden redirect of the plain form", async () => {
  const { connection, sent } = connectionWith(answer(403), answer(0), answer(200));
  await expect(connection.attempt(PUT)).rejects.toThrow('redirects');
  await connection.attempt(PUT);
  expect(sent.at(-1)?.method).toBe('POST');
});

it.each([
  ['a small response', 8_000, false, 3_000],
  ['a large response', 125_000, false, 4_000],
  ['a stream', 125_000, true, 3_000],
])('allows time for the download of large responses only: %s', async (_what, bytes, isStream, allowedMs) => {
  const { connection, sent } = connectionWith();
  const failure = connection.attempt({ ...GET, isStream }).catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(0);
  sent[0]?.onHead(bytes);
  await vi.advanceTimersByTimeAsync(4_000);
  expect(await failure).toMatchObject({ isTimeout: true, reason: `no response within ${allowedMs} ms` });
});

it("passes on a framework's signal and an unexpected error as they are", async () => {
  const [signal, unexpected] = [{ digest: 'DYNAMIC_SERVER_USAGE' }, new RangeError('odd')];
  const { connection } = connectionWith(lost(true, signal), unexpected);
  await expect(connection.attempt(GET)).rejects.toBe(signal);
  await expect(connection.attempt(GET)).rejects.toBe(unexpected);
});

it('escapes the names and values of a query, and sends nothing that is undefined', async () => {
  const { connection, sent } = connectionWith(answer(200));
  await connection.attempt({ ...GET, query: { a: undefined, b: 'x&y', 'c&d': 1 }, headers: { accept: undefined } });
  expect(sent).toMatchObject([{ target: '/kv/k?b=x%26y&c%26d=1', headers: { accept: 'application/json' } }]);
});

it('queues a GET and a POST that only reads as reads', () => {
  const requests: HttpRequest[] = [GET, { method: 'POST', path: '/kv/batch', repeated: 'none' }, PUT];
  expect(requests.map((request) => slotRequestOf(request, 0, 1)?.isRead)).toEqual([true, true, false]);
});
