import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { parseWriteId, WRITE_ID_PARAMETER, type WriteId } from '../../../core/src/base/write-id.ts';
import type { HttpRequest, HttpResponse } from '../http/messages.ts';
import { WriteIds } from './write-ids.ts';

function answer(status: number, headers: Record<string, string> = {}, body = {}): HttpResponse {
  return { status, headers: new Headers(headers), bytes: new TextEncoder().encode(JSON.stringify(body)) };
}
const DONE = answer(200, { 'meridian-ticket': '5.epoch' });
const REJECTED = answer(400, {}, { parameter: WRITE_ID_PARAMETER });
const PUT: HttpRequest = { method: 'PUT', path: '/kv/k' };

/** A client whose node gives these responses, and then `DONE`. With `hasTicket`, it has read a strong key before. */
async function client(responses: (HttpResponse | Promise<HttpResponse>)[] = [], hasTicket = true) {
  const sent: (Partial<WriteId> & Pick<HttpRequest, 'repeated'>)[] = [];
  const send = async ({ method, identify, repeated }: HttpRequest): Promise<HttpResponse> => {
    if (method === 'GET') return DONE;
    sent.push({ ...parseWriteId(identify?.(false) ?? '', ''), ...(repeated && { repeated }) });
    return responses.shift() ?? DONE;
  };
  const ids = new WriteIds({ endpoint: 'http://a', send }, 100_000);
  if (hasTicket) await ids.send({ method: 'GET', path: '/kv/other' });
  return { ids, sent };
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it.each<[string, HttpRequest, boolean, boolean]>([
  ['a put', PUT, true, true],
  ['an increment', { method: 'POST', path: '/kv/k/increment', keyPath: '/kv/k' }, true, true],
  ['a batch', { method: 'POST', path: '/kv/batch' }, true, false],
  ['a put with an idempotency key', { ...PUT, headers: { 'idempotency-key': 'once' } }, false, false],
  ['a change of a namespace', { method: 'PUT', path: '/namespaces/shop' }, false, false],
])('whether %s gets an id, and a ticket with which it may be retried', async (_what, request, hasId, hasTicket) => {
  const { ids, sent } = await client();
  await ids.send(request);
  expect(sent.map((one) => [one.client !== undefined, one.ticket !== undefined, one.repeated === 'same'])).toEqual([
    [hasId, hasTicket, hasTicket],
  ]);
});

it.each([
  ['a success with a ticket', [DONE], 'same'],
  ['an error without a ticket', [answer(503)], 'same'],
  ['a success without a ticket', [answer(200)], 'again'],
  ['the rejection of an id', [REJECTED, answer(503)], 'again'],
])('whether the next write may be retried after %s', async (_what, responses, repeated) => {
  const { ids, sent } = await client(responses);
  await ids.send(PUT);
  await ids.send(PUT);
  expect(sent.at(-1)?.repeated).toBe(repeated);
});

describe('concurrent writes to a key', () => {
  it('have different lanes, and reuse those of writes that have ended', async () => {
    const { ids, sent } = await client([new Promise(() => {})]);
    void ids.send(PUT);
    await ids.send(PUT);
    await Promise.all([ids.send(PUT), ids.send(PUT)]);
    expect(sent.map(({ lane }) => lane)).toEqual([0, 1, 1, 2]);
  });

  it('start with the first lane again once all have ended', async () => {
    const { ids, sent } = await client();
    await Promise.all([ids.send(PUT), ids.send(PUT)]);
    await ids.send(PUT);
    expect(sent.map(({ lane }) => lane)).toEqual([0, 1, 0]);
  });

  it.each([
    [true, 256],
    [false, 257],
  ])('wait beyond 256 only if they have tickets: %s', async (hasTicket, atOnce) => {
    const { ids, sent } = await client([], hasTicket);
    const writes = Array.from({ length: 257 }, () => ids.send(PUT));
    expect(sent).toHaveLength(atOnce);
    await vi.advanceTimersByTimeAsync(1);
    await Promise.all(writes);
    expect(sent).toHaveLength(257);
  });
});

describe('a write whose id is rejected', () => {
  it('is resent without its ticket, then with a new id, and then fails', async () => {
    const { ids, sent } = await client([REJECTED, REJECTED, REJECTED]);
    expect(await ids.send(PUT)).toBe(REJECTED);
    expect(sent.map((one) => [one.client === sent[0]?.client, one.sequence, one.ticket?.epoch])).toEqual([
      [true, 1, 'epoch'],
      [true, 1, undefined],
      [false, 2, undefined],
    ]);
  });

  it('has an unknown outcome after more than a minute', async () => {
    const { ids, sent } = await client([REJECTED]);
    const write = ids.send(PUT);
    vi.advanceTimersByTime(61_000);
    await expect(write).rejects.toMatchObject({ isTimeout: true, wasSent: true });
    expect(sent).toHaveLength(1);
  });

  it('is not resent if it had no id', async () => {
    const send = vi.fn(async () => REJECTED);
    expect(await new WriteIds({ endpoint: 'http://a', send }, 1_000).send(PUT)).toBe(REJECTED);
    expect(send).toHaveBeenCalledOnce();
  });
});

it.each([
  [400, 'ttl'],
  [503, WRITE_ID_PARAMETER],
])('a write is not resent after a %i about the parameter %s', async (status, parameter) => {
  const { ids } = await client([answer(status, {}, { parameter })]);
  expect((await ids.send(PUT)).status).toBe(status);
});
