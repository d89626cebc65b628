import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from '../../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp({ limits: { valueBytesMax: 1_000 } });
});
beforeEach(async () => {
  await opened.reset();
  await opened.call('PUT', '/namespaces/exact', { headers: JSON_HEADERS, payload: '{"mode":"strong"}' });
});

const patch = (payload: string | undefined, headers: Record<string, string> = {}, url = '/kv/a') =>
  opened.call('PATCH', url, {
    headers: { ...JSON_HEADERS, ...headers },
    ...(payload === undefined ? {} : { payload }),
  });
const outcome = async (...sent: Parameters<typeof patch>) => {
  const response = await patch(...sent);
  return [response.statusCode, response.json().code ?? response.json().value];
};
const valueAt = async (url: string) => (await opened.call('GET', url)).json().value;

describe('PATCH /kv/{key}', () => {
  it('adds to a number, and responds as PUT does, with the number', async () => {
    const first = await patch('{"increment":5}');
    expect(first.statusCode).toBe(201);
    expect(first.json()).toEqual({
      key: 'a',
      value: 5,
      context: first.headers['meridian-context'],
      time: expect.any(String),
      region: 'us-east',
      expiresAt: null,
    });
    expect(first.headers.etag).toBeDefined();
    expect(await outcome('{"increment":-7}')).toEqual([200, -2]);
    expect(await outcome('{"increment":0}')).toEqual([200, -2]);
  });

  it('returns all digits of a number', async () => {
    await opened.put('/kv/a', { value: Number.MAX_SAFE_INTEGER });
    expect((await patch(`{"increment":${Number.MAX_SAFE_INTEGER}}`)).payload).toContain('"value":18014398509481982,');
  });

  it.each(['1.5', '"1"', '1e400', '9007199254740992', '-9007199254740992', 'null', '[1]', '{}'])(
    'rejects the bound %s, and says why',
    async (number) => {
      for (const field of ['min', 'max']) {
        const response = await patch(`{"increment":1,"${field}":${number}}`);
        expect([response.statusCode, response.json().code]).toEqual([400, 'INVALID_BODY']);
        expect(response.json().detail).toContain(
          `"${field}" must be a whole number from -9007199254740991 to 9007199254740991`,
        );
      }
      expect(opened.node.calls).toEqual([]);
    },
  );

  it('keeps a counter within bounds in strong namespaces only', async () => {
    const inExact = (body: string) => outcome(body, {}, '/namespaces/exact/kv/stock');
    expect(await inExact('{"increment":2,"min":0,"max":3}')).toEqual([201, 2]);
    expect(await inExact('{"increment":-3,"min":0}')).toEqual([412, 'CONDITION_FAILED']);
    expect(await inExact('{"increment":2,"max":3}')).toEqual([412, 'CONDITION_FAILED']);
    expect(await outcome('{"increment":1,"min":0}')).toEqual([409, 'CONDITION_NEEDS_STRONG_NAMESPACE']);
  });

  it('changes the TTL alone', async () => {
    await opened.put('/kv/a', { value: { items: 3 } });
    const touched = await patch('{"ttl":60}');
    expect([touched.statusCode, touched.json().value]).toEqual([200, undefined]);
    expect((Date.parse(touched.json().expiresAt) - opened.node.nowMs) / 1000).toBeCloseTo(60, 1);
    expect((await patch('{"ttl":null}')).json().expiresAt).toBeNull();
    expect(await valueAt('/kv/a')).toEqual({ items: 3 });
    expect(await outcome('{"ttl":60}', {}, '/kv/none')).toEqual([404, 'KEY_NOT_FOUND']);
    expect((await patch('{"ttl":0}')).json().detail).toMatch(/^"ttl" must be a whole number from 1 to \d+\.$/);
  });

  it('passes on the fields of a merge as the bytes that were sent', async () => {
    await opened.put('/kv/a', { value: { b: 1 } });
    const fields = '{"id":12345678901234567890, "x":1.0}';
    const edits: string[] = [];
    const { keyValues } = opened.service;
    const edit = keyValues.edit.bind(keyValues);
    keyValues.edit = (namespace, key, change, options) => {
      if (change.kind === 'merge') edits.push(Buffer.from(change.patch).toString());
      return edit(namespace, key, change, options);
    };
    expect((await patch(`{"merge": ${fields} }`)).statusCode).toBe(200);
    expect((await patch(` ${fields}\n`, { 'content-type': 'application/merge-patch+json' })).statusCode).toBe(200);
    expect(edits).toEqual([fields, fields]);
    expect(await valueAt('/kv/a')).toMatchObject({ b: 1, x: 1 });
  });

  it.each([
    ['{}', 'The body must have an "increment", a "ttl" or a "merge".'],
    [undefined, 'The body is empty'],
    ['{"increment":1,"merge":{}}', '"increment" and "merge" are two changes.'],
    ['{"merge":{},"min":1}', '"min" and "max" can only be used with an "increment".'],
    ['{"increment":1,"min":2,"max":1}', '"min" must not be above "max".'],
    ['{"merge":[1]}', 'must be'],
    ['{"items":4}', 'If it is a field of the value, send it in a merge: {"merge": {...}}'],
    ['{"increment":1,"increment":2}', 'twice'],
    ['[]', 'The body must be a JSON object'],
  ])('rejects %s', async (body, detail) => {
    const response = await patch(body);
    expect([response.statusCode, response.json().code]).toEqual([400, 'INVALID_BODY']);
    expect(response.json().detail).toContain(detail);
    expect(opened.node.calls).toEqual([]);
  });

  it('rejects a request without a body', async () => {
    expect((await opened.call('PATCH', '/kv/a')).json()).toMatchObject({ status: 400, code: 'INVALID_BODY' });
  });

  it.each(['5', '[{"op":"add"}]', 'null', '"{"', ''])('rejects the merge patch %j', async (body) => {
    expect(await outcome(body, { 'content-type': 'application/merge-patch+json' })).toEqual([400, 'INVALID_BODY']);
    expect(opened.node.calls).toEqual([]);
  });

  it('rejects a merge that is larger than a value', async () => {
    const fields = JSON.stringify({ a: 'x'.repeat(1_000) });
    expect(await outcome(`{"merge":${fields}}`)).toEqual([413, 'VALUE_TOO_LARGE']);
    expect(await outcome(fields, { 'content-type': 'application/merge-patch+json' })).toEqual([413, 'VALUE_TOO_LARGE']);
  });

  it('says which types it takes', async () => {
    const types = ['application/json-patch+json', 'text/plain', 'application/merge-patch+json;charset=latin1'];
    const responses = await Promise.all(types.map((type) => patch('[]', { 'content-type': type })));
    expect(responses.map(({ statusCode }) => statusCode)).toEqual([415, 415, 415]);
    const [jsonPatch] = responses;
    expect(jsonPatch?.json().detail).toContain('"Content-Type: application/merge-patch+json"');
    const accepted = 'application/json, application/merge-patch+json';
    expect(jsonPatch?.headers['accept-patch']).toBe(accepted);
    const asked = await opened.call('OPTIONS', '/kv/a');
    expect(asked.headers).toMatchObject({ allow: 'DELETE, GET, HEAD, PATCH, PUT', 'accept-patch': accepted });
    expect((await opened.call('OPTIONS', '/admin/wan')).headers['accept-patch']).toBeUndefined();
  });

  it('ignores the context of a read, except with a merge, which cannot keep what its writer has not seen', async () => {
    await opened.put('/kv/a', { value: 1 });
    const old = { 'meridian-context': 'c0' };
    expect(await outcome('{"increment":1}', old)).toEqual([200, 2]);
    expect(await outcome('{"ttl":60}', old)).toEqual([200, undefined]);
    const rejected = await patch('{"merge":{"a":1}}', { ...old, 'meridian-overlap': 'keep' });
    expect(rejected.json()).toMatchObject({ status: 400, code: 'INVALID_PARAMETER', parameter: 'Meridian-Overlap' });
    expect(await valueAt('/kv/a')).toBe(2);
  });

  it('takes the conditions and the idempotency key of a write', async () => {
    const url = '/namespaces/exact/kv/n';
    const once = { 'idempotency-key': 'order-7' };
    expect(await outcome('{"increment":1}', once, url)).toEqual([201, 1]);
    expect(await outcome('{"increment":1}', once, url)).toEqual([201, 1]);
    expect(await outcome('{"increment":1}', { 'if-match': '"v99.1"' }, url)).toEqual([412, 'CONDITION_FAILED']);
    expect(await valueAt(url)).toBe(1);
  });
});
