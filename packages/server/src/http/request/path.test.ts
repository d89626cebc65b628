import { request } from 'node:http';
import { json } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
let port: number;
beforeAll(async () => {
  opened = await openHttp();
  ({ port } = await opened.http.listen('127.0.0.1', 0));
});
afterAll(() => opened.http.stop(0));
beforeEach(() => opened.reset());

const BASE = 'http://127.0.0.1:8001';
/** The path that a client sends for a URL, without dot segments. */
const sentPath = (url: string) => new URL(url, BASE).pathname;
/** Sends the path unchanged, unlike `fetch` and `inject`. */
const codeOf = (method: string, path: string, headers: Record<string, string> = {}) =>
  new Promise<unknown[]>((resolve, reject) => {
    const sent = { host: '127.0.0.1', port, method, path, headers: { 'content-type': 'application/json', ...headers } };
    request(sent, (response) => {
      json(response).then((body) => resolve([response.statusCode, (body as { code: string }).code]), reject);
    })
      .on('error', reject)
      .end(method === 'PUT' ? '{}' : undefined);
  });

describe('a key in a path', () => {
  it.each([
    ['/kv/a/b/c', 'a/b/c'],
    ['/kv/a%2Fb/c', 'a/b/c'],
    ['/kv/a%2F', 'a/'],
    ['/kv/%2Fa', '/a'],
    ['/kv/a%2F%2Fb', 'a//b'],
    ['/kv/x%2F..%2F..', 'x/../..'],
    ['/kv/a../..b/.c', 'a../..b/.c'],
    ['/kv/batch/1', 'batch/1'],
    ['/namespaces/shop/kv/a/b', 'a/b'],
    ['http://127.0.0.1:8001/kv/a/b?consistency=quorum', 'a/b'],
  ])('%s is %j', async (path, key) => {
    await opened.put('/namespaces/shop', {});
    expect((await opened.put(path, { value: 1 })).json().key).toBe(key);
    expect((await opened.call('GET', path)).json()).toMatchObject({ key, value: 1 });
    expect((await opened.call('DELETE', path)).statusCode).toBe(204);
  });

  it.each([
    '/kv/a/',
    '/kv/a%2Fb/',
    '/kv/a/?consistency=quorum',
    '/kv//a',
    '/kv/a//b',
    '/kv/a/./b',
    '/kv/a/%2e%2E/b',
    '/kv/..',
  ])('is rejected if clients and proxies would rewrite it: %s', async (path) => {
    await opened.put('/kv/a', { value: 1 });
    for (const method of ['GET', 'PUT', 'DELETE'])
      expect(await codeOf(method, path, { 'content-type': 'text/plain' })).toEqual([400, 'INVALID_KEY']);
    expect((await opened.call('GET', '/kv/a')).json().value).toBe(1);
  });

  it('says how to send a key that ends in a slash', async () => {
    expect((await opened.call('GET', '/kv/a/')).json().detail).toContain('"%2F"');
  });
});

describe('a key that a client or proxy has rewritten', () => {
  it('does not drop or change a namespace', async () => {
    await opened.put('/namespaces/orders', {});
    await opened.put('/namespaces/orders/kv/a', { value: 1 });
    const rewritten = ['..', 'x/../..'].map((key) => sentPath(`/namespaces/orders/kv/${key}`));
    expect(rewritten).toEqual(['/namespaces/orders/', '/namespaces/orders/']);
    for (const path of rewritten) {
      for (const method of ['DELETE', 'PUT']) expect(await codeOf(method, path)).toEqual([400, 'INVALID_REQUEST']);
    }
    expect((await opened.call('GET', '/namespaces/orders/kv/a')).json().value).toBe(1);
  });

  it.each([{ 'if-match': '"v1.1"' }, { 'meridian-context': 'c1' }])(
    'does not drop a namespace even without the slash at the end: %j',
    async (headers) => {
      await opened.put('/namespaces/orders', {});
      expect(await codeOf('DELETE', '/namespaces/orders', headers as Record<string, string>)).toEqual([
        400,
        'INVALID_PARAMETER',
      ]);
      expect((await opened.call('GET', '/namespaces/orders')).statusCode).toBe(200);
    },
  );
});
