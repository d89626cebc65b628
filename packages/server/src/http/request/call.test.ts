import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const call = (method: string, url: string, headers: Record<string, string> = {}, payload?: string | Buffer) =>
  opened.call(method, url, { headers, ...(payload === undefined ? {} : { payload }) });
const create = (url: string, envelope: unknown) => call('POST', url, JSON_HEADERS, JSON.stringify(envelope));

describe('keys in paths', () => {
  it.each([
    'a/b',
    'a b',
    'ключ',
    '😀',
    '%',
    '%2F',
    'a%41',
    'a?b#c',
    'a+b&c=d;e',
    '\u0000',
    '...',
    'batch',
    '-',
    "it's",
    'a/',
    '/',
    '\\',
    'a:b@c',
  ])('accepts %j', async (key) => {
    const path = `/kv/${encodeURIComponent(key)}`;
    expect((await opened.put(path, { value: 1 })).json().key).toBe(key);
    expect((await call('GET', path)).json().key).toBe(key);
    expect(opened.node.calls.map((entry) => entry.key)).toEqual([key, key]);
  });

  it.each(['%FF', '%C3', '%ED%A0%80', '%zz', '%', '%C0%AF', `${'x'.repeat(1025)}`, '%E2%82%AC'.repeat(342)])(
    'rejects %s',
    async (path) => {
      for (const base of ['/kv/', '/namespaces/default/kv/']) {
        const response = await call('GET', base + path);
        expect([response.statusCode, response.json().code]).toEqual([400, 'INVALID_KEY']);
      }
    },
  );

  it('may have 1,024 bytes', async () => {
    expect((await opened.put(`/kv/${'x'.repeat(1024)}`, { value: 1 })).statusCode).toBe(201);
    expect((await opened.put(`/kv/${'%C3%A9'.repeat(512)}`, { value: 1 })).statusCode).toBe(201);
  });
});

describe('options of an operation', () => {
  it('are passed to the service', async () => {
    await call('GET', '/kv/a?consistency=session', {
      'meridian-session': 'as it was sent',
      'meridian-timeout': '250',
      'x-request-id': 'order-7',
    });
    await call('GET', '/kv/a?consistency=quorum');
    const [first, second] = opened.node.calls.map((entry) => entry.options);
    expect(first).toEqual({
      requestId: 'order-7',
      address: '127.0.0.1',
      level: 'session',
      isDefaultLevel: false,
      timeoutMs: 250,
      onDecompress: expect.any(Function),
      session: 'as it was sent',
    });
    expect(second).toMatchObject({ level: 'quorum', timeoutMs: 5000, session: undefined });
  });

  it('are rejected if they are not valid', async () => {
    const codeOf = async (url: string, headers: Record<string, string> = {}) =>
      (await call('GET', url, headers)).json().code;
    for (const timeout of ['0', '30001', '-1', 'soon', '1.5', '0x10', ''])
      expect(await codeOf('/kv/a', { 'meridian-timeout': timeout })).toBe('INVALID_PARAMETER');
    expect(await codeOf('/kv/a', { 'meridian-receipt': 'yes' })).toBe('INVALID_PARAMETER');
    for (const query of [
      'consistency=linear',
      'consistency=',
      'consistency=quorum&consistency=session',
      'other=1',
      'raw=no',
      '%FF=1',
      'consistency=%zz',
      '__proto__=1',
    ]) {
      expect(await codeOf(`/kv/a?${query}`)).toBe('INVALID_PARAMETER');
    }
    expect(opened.node.calls).toEqual([]);
  });

  it('say whether the client has chosen the level', async () => {
    await call('GET', '/kv/a');
    await opened.put('/kv/a?consistency=eventual', { value: 1 });
    await opened.put('/kv/a?consistency=strong', { value: 2 });
    expect(opened.node.calls.map(({ options }) => [options.level, options.isDefaultLevel])).toEqual([
      ['eventual', true],
      ['eventual', false],
      ['strong', false],
    ]);
  });
});

describe('namespaces in paths', () => {
  it('separate the values', async () => {
    await call('PUT', '/namespaces/shop', JSON_HEADERS, '{}');
    await opened.put('/namespaces/shop/kv/a', { value: 1 });
    expect((await call('GET', '/kv/a')).statusCode).toBe(404);
    expect((await call('GET', '/namespaces/shop/kv/a')).json().value).toBe(1);
    const created = await create('/namespaces/shop/kv/', { key: 'b/c', value: 1 });
    expect(created.headers.location).toBe('/namespaces/shop/kv/b%2Fc');
    expect((await call('GET', '/namespaces/none/kv/a')).json().code).toBe('NAMESPACE_NOT_FOUND');
  });
});
