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

describe('conditions in a strong namespace', () => {
  const path = '/namespaces/exact/kv/a';
  beforeEach(() => call('PUT', '/namespaces/exact', JSON_HEADERS, '{"mode":"strong"}'));
  const put = (value: unknown, headers: Record<string, string> = {}) => opened.put(path, { value }, headers);
  const remove = (headers: Record<string, string> = {}) => call('DELETE', path, headers);
  const valueNow = async () => (await call('GET', path)).json().value;
  const rejected = (response: { statusCode: number; json(): { code: string } }) => [
    response.statusCode,
    response.json().code,
  ];

  it('allow only clients with the current tag to replace a value', async () => {
    const first = await put(1);
    const tag = first.headers.etag as string;
    expect((await call('GET', path)).headers.etag).toBe(tag);
    const second = await put(2, { 'if-match': tag });
    expect([second.statusCode, second.headers.etag === tag]).toEqual([200, false]);
    expect(rejected(await put(3, { 'if-match': tag }))).toEqual([412, 'CONDITION_FAILED']);
    expect(await valueNow()).toBe(2);
    expect((await put(4, { 'if-match': `"none", ${second.headers.etag}` })).statusCode).toBe(200);
  });

  it('allow only one client to create a value', async () => {
    expect((await put(1, { 'if-none-match': '*' })).statusCode).toBe(201);
    expect(rejected(await put(2, { 'if-none-match': '*' }))).toEqual([412, 'CONDITION_FAILED']);
    expect(rejected(await create('/namespaces/exact/kv/', { key: 'a', value: 3 }))).toEqual([409, 'KEY_EXISTS']);
    expect(await valueNow()).toBe(1);
  });

  it('can require that the key has a value', async () => {
    expect(rejected(await put(1, { 'if-match': '*' }))).toEqual([412, 'CONDITION_FAILED']);
    await put(1);
    expect((await put(2, { 'if-match': '*' })).statusCode).toBe(200);
  });

  it('allow only clients with the current tag to delete a value', async () => {
    const { etag } = (await put(1)).headers;
    await put(2);
    expect(rejected(await remove({ 'if-match': etag as string }))).toEqual([412, 'CONDITION_FAILED']);
    expect((await remove({ 'if-match': (await call('GET', path)).headers.etag as string })).statusCode).toBe(204);
    expect((await call('GET', path)).statusCode).toBe(404);
  });

  it('apply a write with an idempotency key once, and repeat its response', async () => {
    const first = await put(1, { 'idempotency-key': 'order-7' });
    await put(2);
    const again = await put(1, { 'idempotency-key': 'order-7' });
    expect([first.statusCode, again.statusCode]).toEqual([201, 201]);
    expect(again.payload).toBe(first.payload);
    expect(await valueNow()).toBe(2);
    const headers = { ...JSON_HEADERS, 'idempotency-key': 'order-8' };
    const made = await call('POST', '/namespaces/exact/kv/', headers, '{"key":"b","value":1}');
    const madeAgain = await call('POST', '/namespaces/exact/kv/', headers, '{"key":"b","value":1}');
    expect([made.statusCode, madeAgain.statusCode]).toEqual([201, 201]);
    expect(madeAgain.headers.location).toBe('/namespaces/exact/kv/b');
  });

  it('are passed to the service unchanged, and only for writes', async () => {
    const tags = 'W/"x",  "y"';
    await put(1, { 'if-match': tags, 'idempotency-key': 'order-7' });
    await remove({ 'if-none-match': '*' });
    await call('GET', path, { 'if-match': tags });
    await create('/namespaces/exact/kv/', { key: 'b', value: 1 });
    expect(opened.node.calls.map(({ options }) => options.conditions)).toEqual([
      { ifMatch: tags, ifNoneMatch: undefined, idempotencyKey: 'order-7' },
      { ifMatch: undefined, ifNoneMatch: '*', idempotencyKey: undefined },
      undefined,
      undefined,
    ]);
  });

  it.each(['', 'x'.repeat(257)])('reject the idempotency key %j', async (key) => {
    expect((await put(1, { 'idempotency-key': key })).json().code).toBe('INVALID_PARAMETER');
    expect(opened.node.calls).toEqual([]);
  });
});
