import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from '../../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const call = (method: string, url: string, headers: Record<string, string> = {}, payload?: string | Buffer) =>
  opened.call(method, url, { headers, ...(payload === undefined ? {} : { payload }) });
const create = (url: string, envelope: unknown) => call('POST', url, JSON_HEADERS, JSON.stringify(envelope));

describe('POST /kv/', () => {
  it('creates a value and returns its location', async () => {
    const response = await create('/kv/', { key: 'a/b ü', value: { items: 3 } });
    expect(response.statusCode).toBe(201);
    expect(response.headers.location).toBe('/kv/a%2Fb%20%C3%BC');
    const { context } = (await call('GET', response.headers.location as string)).json();
    expect(response.json()).toMatchObject({ key: 'a/b ü', context, region: 'us-east', expiresAt: null });
    expect((await call('GET', response.headers.location as string)).json().value).toEqual({ items: 3 });
  });

  it('rejects a key that has a value', async () => {
    await create('/kv', { key: 'a', value: 1 });
    const response = await create('/kv', { key: 'a', value: 2 });
    expect(response.statusCode).toBe(409);
    expect(response.json()).toMatchObject({ code: 'KEY_EXISTS', status: 409, key: 'a' });
    // The session has seen that value.
    expect(response.headers['meridian-session']).toBe((await call('GET', '/kv/a')).headers['meridian-session']);
  });

  it('accepts If-None-Match: *, but not If-Match', async () => {
    const send = (headers: Record<string, string>) =>
      call('POST', '/kv/', { ...JSON_HEADERS, ...headers }, '{"key":"k","value":1}');
    expect((await send({ 'if-match': '"v1"' })).json().code).toBe('CONDITION_FAILED');
    expect((await send({ 'if-none-match': '*' })).statusCode).toBe(201);
  });

  it.each([
    ['{"value":1}', 'INVALID_BODY'],
    ['{"key":1,"value":1}', 'INVALID_BODY'],
    ['{"key":"a"}', 'INVALID_BODY'],
    ['{"key":"","value":1}', 'INVALID_KEY'],
    ['{"key":".","value":1}', 'INVALID_KEY'],
    ['{"key":"..","value":1}', 'INVALID_KEY'],
    ['{"key":"\\ud800","value":1}', 'INVALID_KEY'],
    [`{"key":"${'é'.repeat(513)}","value":1}`, 'INVALID_KEY'],
    ['{"key":"a","value":1,"extra":true}', 'INVALID_BODY'],
    ['{"key":"a","value":1,"__proto__":{}}', 'INVALID_BODY'],
    ['{"key":"a","value":1,"value":2}', 'INVALID_BODY'],
    ['{"key":"a","value":1', 'INVALID_BODY'],
    ['[]', 'INVALID_BODY'],
    ['null', 'INVALID_BODY'],
    ['', 'INVALID_BODY'],
    ['{"key":"a","value":1,"ttl":"5"}', 'INVALID_BODY'],
    ['{"key":"a","value":1,"ttl":0}', 'INVALID_BODY'],
    ['{"key":"a","value":1,"ttl":1.5}', 'INVALID_BODY'],
    ['{"key":"a","value":1,"ttl":1e300}', 'INVALID_BODY'],
    [`{"key":"a","value":${'['.repeat(201)}${']'.repeat(201)}}`, 'INVALID_BODY'],
  ])('rejects %s', async (body, code) => {
    const response = await call('POST', '/kv/', JSON_HEADERS, body);
    expect([response.statusCode, response.json().code]).toEqual([400, code]);
    expect(opened.node.calls).toEqual([]);
  });

  it('accepts only JSON', async () => {
    for (const type of ['text/plain', 'application/json; charset=utf-16', 'application/jsonx', 'nonsense', '']) {
      const response = await call('POST', '/kv/', { 'content-type': type }, '{"key":"a","value":1}');
      expect([response.statusCode, response.json().code]).toEqual([415, 'UNSUPPORTED_MEDIA_TYPE']);
    }
    expect(
      (await call('POST', '/kv/', { 'content-type': 'Application/JSON; Charset="UTF-8"' }, '{"key":"a","value":1}'))
        .statusCode,
    ).toBe(201);
  });
});
