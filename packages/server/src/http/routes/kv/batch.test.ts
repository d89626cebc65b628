// @module-tag ci

import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from '../../http.testing.ts';
import { batchResponseBytesMax, HTTP_LIMITS } from '../../limits.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const post = (body: string | object, url = '/kv/batch', headers = {}) =>
  opened.call('POST', url, {
    headers: { ...JSON_HEADERS, ...headers },
    payload: typeof body === 'string' ? body : JSON.stringify(body),
  });
const statuses = (body: { results: { status: number }[] }) => body.results.map((result) => result.status);

/** The session token of a client that has read these keys. */
async function sessionOfRead(...keys: readonly string[]): Promise<unknown> {
  let headers = {};
  for (const key of keys)
    headers = { 'meridian-session': (await opened.call('GET', `/kv/${key}`, { headers })).headers['meridian-session'] };
  return Object.values(headers)[0];
}

/** Collects the session tokens with which the node responds to puts. */
function sessionsOfPuts(): readonly string[] {
  const sessions: string[] = [];
  const { keyValues } = opened.service;
  const writeEach = keyValues.writeEach.bind(keyValues);
  keyValues.writeEach = async (...sent) => {
    const outcomes = await writeEach(...sent);
    sessions.push(...outcomes.flatMap((outcome) => (outcome instanceof Error ? [] : outcome.head.session)));
    return outcomes;
  };
  return sessions;
}

describe('POST /kv/batch', () => {
  it('responds to each operation like a single request, in order', async () => {
    await opened.put('/kv/gone', { value: 0 });
    const response = await post({
      operations: [
        { op: 'put', key: 'a', value: { items: 1 } },
        { op: 'get', key: 'a' },
        { op: 'put', key: 'a', value: 2 },
        { op: 'delete', key: 'gone' },
        { op: 'get', key: 'gone' },
        { op: 'put', key: 'bytes', value: 'AP8=', encoding: 'base64', contentType: 'image/png' },
      ],
    });
    expect(response.statusCode).toBe(200);
    const { results } = response.json();
    expect(statuses(response.json())).toEqual([201, 200, 200, 204, 404, 201]);
    expect(results[0]).toMatchObject({ key: 'a', context: expect.any(String), expiresAt: null });
    expect(results[1]).toMatchObject({ key: 'a', value: { items: 1 }, conflict: false });
    expect(results[4]).toMatchObject({ code: 'KEY_NOT_FOUND', key: 'gone', context: results[3].context });
    expect(response.headers).toMatchObject({ 'meridian-region': 'us-east' });
    // The session includes the last write of the batch.
    expect(response.headers['meridian-session']).toBe(await sessionOfRead('bytes', 'a', 'gone'));
    expect([...(await opened.call('GET', '/kv/bytes?raw')).rawPayload]).toEqual([0, 255]);
  });

  it('keeps values as the bytes that were sent', async () => {
    const response = await post(
      '{"operations":[{"op":"put","key":"a","value":{"__proto__":1.10, "a":1,"a":2}},{"op":"get","key":"a"}]}',
    );
    expect(response.payload).toContain('"value":{"__proto__":1.10, "a":1,"a":2},"context"');
  });

  it('changes values in place', async () => {
    const operations = [
      { op: 'increment', key: 'n' },
      { op: 'increment', key: 'n', increment: -3, ttl: 60 },
      { op: 'increment', key: 'n', min: 0 },
      { op: 'touch', key: 'n', ttl: null },
      { op: 'touch', key: 'none', ttl: 60 },
      { op: 'put', key: 'cart', value: { items: 1 } },
      { op: 'merge', key: 'cart', merge: { paid: true } },
      { op: 'merge', key: 'cart', merge: [] },
      { op: 'get', key: 'cart' },
    ];
    const { results } = (await post({ operations })).json();
    expect(
      results.map(({ status, code, value }: { status: number; code?: string; value?: unknown }) => [
        status,
        ...[code ?? value ?? []].flat(),
      ]),
    ).toEqual([
      [201, 1],
      [200, -2],
      [409, 'CONDITION_NEEDS_STRONG_NAMESPACE'],
      [200],
      [404, 'KEY_NOT_FOUND'],
      [201],
      [200],
      [400, 'INVALID_BODY'],
      [200, { items: 1, paid: true }],
    ]);
  });

  it('continues after an operation fails', async () => {
    await opened.put('/kv/a', { value: 1 });
    const response = await post({
      operations: [
        { op: 'get', key: '..' },
        { op: 'put', key: 'b', value: 1, context: 'forged' },
        { op: 'delete', key: 'none' },
        { op: 'get', key: 'a' },
        { op: 'put', key: 'c', value: 'x', encoding: 'base64' },
      ],
    });
    expect(
      response.json().results.map((result: { status: number; code?: string }) => result.code ?? result.status),
    ).toEqual(['INVALID_KEY', 'INVALID_CONTEXT', 'KEY_NOT_FOUND', 200, 'INVALID_BODY']);
  });

  it('runs operations on the same key in order, and others at the same time', async () => {
    const sessions = sessionsOfPuts();
    let open = () => {};
    opened.node.gate = new Promise((resolve) => {
      open = resolve;
    });
    const answering = post({
      operations: [
        { op: 'put', key: 'a', value: 1 },
        { op: 'get', key: 'b' },
        { op: 'get', key: 'a' },
      ],
    });
    await expect.poll(() => opened.node.calls.length).toBe(2);
    expect(opened.node.calls.map((entry) => `${entry.call} ${entry.key}`).sort()).toEqual(['get b', 'put a']);
    open();
    expect(statuses((await answering).json())).toEqual([201, 404, 200]);
    expect(opened.node.calls[2]?.options.session).toBe(sessions[0]);
  });

  it('rejects a context in a header, which would protect none of its writes', async () => {
    const headers = { 'content-type': 'application/json', 'meridian-context': '' };
    const payload = JSON.stringify({ operations: [{ op: 'put', key: 'a', value: 1 }] });
    const response = await opened.call('POST', '/kv/batch', { headers, payload });
    expect(response.json()).toMatchObject({ code: 'INVALID_PARAMETER', parameter: 'Meridian-Context' });
    expect(opened.node.calls).toEqual([]);
  });

  it('hides the message of unexpected errors', async () => {
    opened.node.failure = new Error('secret');
    const response = await post({ operations: [{ op: 'get', key: 'a' }] });
    expect(response.json().results[0]).toMatchObject({ status: 500, code: 'INTERNAL' });
    expect(response.payload).not.toContain('secret');
    expect(opened.logged.some((line) => line.level === 'error')).toBe(true);
  });

  it('accepts up to 1,000 operations', async () => {
    const operations = (count: number) => ({
      operations: Array.from({ length: count }, (_, at) => ({ op: 'get', key: `k${at}` })),
    });
    expect((await post(operations(0))).json()).toEqual({ results: [] });
    expect((await post(operations(1000))).json().results).toHaveLength(1000);
    const response = await post(operations(1001));
    expect([response.statusCode, response.json().code]).toEqual([400, 'INVALID_BODY']);
    expect(opened.node.calls).toHaveLength(1000);
  });

  it('reads no further than the first operation too many, and than an unknown field', async () => {
    const detailOf = async (payload: string) =>
      (await opened.call('POST', '/kv/batch', { headers: JSON_HEADERS, payload })).json().detail;
    expect(await detailOf(`{"operations":[${'{},'.repeat(1000)}and so on`)).toBe(
      '"operations" must not have more than 1000 items.',
    );
    expect(await detailOf('{"operations":[{"op":"get","more":and so on')).toBe(
      '"operations.0" has the unknown field "more". Its fields are: key, value, context, ttl, encoding, contentType, expiresAt, siblings, valueContext, min, max, create, removeWith, increment, merge, op, overlap, call.',
    );
  });

  it.each([
    '{}',
    '[]',
    '{"operations":{}}',
    '{"operations":[1]}',
    '{"operations":[{"op":"patch","key":"a"}]}',
    '{"operations":[{"key":"a"}]}',
    '{"operations":[{"op":"get"}]}',
    '{"operations":[{"op":"get","key":"a","value":1}]}',
    '{"operations":[{"op":"put","key":"a"}]}',
    '{"operations":[{"op":"put","key":"a","value":1,"ttl":-1}]}',
    '{"operations":[],"more":1}',
  ])('rejects the whole batch for %s', async (body) => {
    const response = await post(body);
    expect([response.statusCode, response.json().code]).toEqual([400, 'INVALID_BODY']);
  });

  it('rejects conditions and unknown namespaces', async () => {
    const body = { operations: [{ op: 'get', key: 'a' }] };
    for (const header of ['if-match', 'if-none-match', 'idempotency-key'])
      expect((await post(body, '/kv/batch/', { [header]: '*' })).json().code).toBe('INVALID_PARAMETER');
    expect((await post(body, '/namespaces/none/kv/batch')).json().code).toBe('NAMESPACE_NOT_FOUND');
    expect((await post(body, '/namespaces/default/kv/batch/')).statusCode).toBe(200);
  });

  it('returns large values completely', async () => {
    const value = 'x'.repeat(50_000);
    await opened.put('/kv/a', { value });
    const { results } = (
      await post({
        operations: [
          { op: 'get', key: 'a' },
          { op: 'get', key: 'none' },
          { op: 'get', key: 'a' },
        ],
      })
    ).json();
    expect(results.map((result: { value?: string }) => result.value?.length)).toEqual([50_000, undefined, 50_000]);
  });
});

describe('the response to POST /kv/batch', () => {
  const BYTES = 1_500_000;
  const getsOf = (count: number) => Array.from({ length: count }, (_, at) => ({ op: 'get', key: `k${at}` }));
  const fill = async (count: number, type: string) => {
    const payload = Buffer.alloc(BYTES, type.includes('json') ? '1' : 'x');
    for (const { key } of getsOf(count))
      await opened.service.keyValues.put('default', key, { body: payload, contentType: type }, undefined, OPTIONS);
    opened.node.calls.length = 0;
  };
  const OPTIONS = { requestId: 'r', level: 'eventual', timeoutMs: 1000 } as const;
  const count = (wanted: number, body: { results: { status: number }[] }) =>
    statuses(body).filter((status) => status === wanted).length;

  it.each([
    ['application/json', BYTES],
    ['text/plain', BYTES],
    ['image/png', (BYTES / 3) * 4],
  ])('has a limit for its values, and does not read further ones: %s', async (type, bytesInResponse) => {
    await fill(52, type);
    const writes = Array.from({ length: 20 }, (_, at) => ({ op: 'put', key: `new${at}`, value: at }));
    const response = await post({ operations: [...getsOf(52), ...writes, { op: 'delete', key: 'k51' }] });
    expect(response.statusCode).toBe(200);
    const bytesMax = batchResponseBytesMax(HTTP_LIMITS.valueBytesMax);
    const fitting = Math.floor(bytesMax / bytesInResponse);
    expect([count(200, response.json()), count(413, response.json())]).toEqual([fitting, 52 - fitting]);
    expect(statuses(response.json()).slice(52)).toEqual([...writes.map(() => 201), 204]);
    expect(response.json().results.find((result: { status: number }) => result.status === 413)).toMatchObject({
      type: 'urn:meridian:error:VALUE_TOO_LARGE',
      code: 'VALUE_TOO_LARGE',
      bytesMax,
      key: expect.stringMatching(/^k\d+$/),
    });
    expect(response.rawPayload.length).toBeLessThan(bytesMax + 64 * 1024);
    expect(opened.node.calls.filter((entry) => entry.call === 'get').length).toBeLessThanOrEqual(fitting + 8);
  });

  it('may have one value of any size', async () => {
    const body = Buffer.alloc(HTTP_LIMITS.valueBytesMax, 255);
    await opened.service.keyValues.put('default', 'a', { body, contentType: 'image/png' }, undefined, OPTIONS);
    const response = await post({ operations: [{ op: 'get', key: 'a' }] });
    expect(statuses(response.json())).toEqual([200]);
  });

  it('counts the winner of a conflict twice, because it is written twice', async () => {
    const body = Buffer.alloc(BYTES, '1');
    const get = async () => statuses((await post({ operations: [{ op: 'get', key: 'a' }] })).json());
    const put = () =>
      opened.service.keyValues.put('default', 'a', { body, contentType: 'application/json' }, '', {
        ...OPTIONS,
        rejectsOverlap: false,
      });
    for (let siblings = 1; siblings <= 6; siblings++) await put();
    expect(await get()).toEqual([200]);
    await put();
    expect(await get()).toEqual([413]);
    expect((await opened.call('GET', '/kv/a')).statusCode).toBe(200);
  });

  it('reads few large values at a time, and more small ones', async () => {
    await fill(40, 'application/json');
    let under = 0;
    let most = 0;
    const { service } = opened;
    const plain = service.keyValues.get.bind(service);
    service.keyValues.get = async (...sent) => {
      most = Math.max(most, ++under);
      await new Promise((resolve) => setTimeout(resolve, 1));
      under--;
      return plain(...sent);
    };
    await post({ operations: getsOf(40) });
    expect(most).toBe(8);
    const small = Array.from({ length: 1000 }, (_, at) => ({ op: 'get', key: `none${at}` }));
    expect(statuses((await post({ operations: small })).json())).toEqual(small.map(() => 404));
    expect(most).toBe(32);
  });

  it('begins no operation after its time is over or the node stops', async () => {
    const batchTimeoutMs = 300;
    const late = await openHttp({ limits: { batchTimeoutMs } });
    const send = (count: number) =>
      late.call('POST', '/kv/batch', {
        headers: JSON_HEADERS,
        payload: JSON.stringify({
          operations: Array.from({ length: count }, (_, at) => ({ op: 'put', key: 'a', value: at })),
        }),
      });
    let open = () => {};
    const shut = () =>
      new Promise<void>((resolve) => {
        open = resolve;
      });
    late.node.gate = shut();
    const tooLong = send(3);
    await expect.poll(() => late.node.calls.length).toBe(1);
    // Timers can be early by a moment.
    setTimeout(open, 2 * batchTimeoutMs);
    const { results } = (await tooLong).json();
    expect(results.map(({ code }: { code?: string }) => code)).toEqual([undefined, 'RATE_LIMITED', 'RATE_LIMITED']);
    expect(late.node.calls).toHaveLength(1);
    late.node.gate = shut();
    const stopped = send(2);
    await expect.poll(() => late.node.calls.length).toBe(2);
    const stopping = late.http.stop(0);
    open();
    expect((await stopped).json().results[1].code).toBe('SHUTTING_DOWN');
    await stopping;
  });

  it('passes the session of a write to the next operation on its key, even after a failed one', async () => {
    const sessions = sessionsOfPuts();
    const response = await post({
      operations: [
        { op: 'put', key: 'a', value: 1 },
        { op: 'put', key: 'a', value: '?', encoding: 'base64' },
        { op: 'get', key: 'a' },
      ],
    });
    expect(statuses(response.json())).toEqual([201, 400, 200]);
    expect(opened.node.calls.at(-1)).toMatchObject({ call: 'get', key: 'a', options: { session: sessions[0] } });
  });

  it('passes the session of a write to the next operation on its key, even after a read without space', async () => {
    await fill(30, 'application/json');
    const sessions = sessionsOfPuts();
    const change = (value: number) => ({ op: 'put', key: 'a', value });
    const response = await post({ operations: [...getsOf(30), change(1), { op: 'get', key: 'a' }, change(2)] });
    expect(statuses(response.json()).slice(30)).toEqual([201, 413, 200]);
    expect(opened.node.calls.at(-1)).toMatchObject({ call: 'put', key: 'a', options: { session: sessions[0] } });
  });
});

it('names the reason of a past `expiresAt`', async () => {
  const envelope = { value: 1, expiresAt: '2001-01-01T00:00:00.000Z' };
  const rejection = { reason: 'expired' };
  expect((await opened.put('/kv/k', envelope)).json()).toMatchObject(rejection);
  expect((await post({ operations: [{ op: 'put', key: 'k', ...envelope }] })).json().results).toMatchObject([
    rejection,
  ]);
});
