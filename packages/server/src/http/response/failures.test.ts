import { beforeAll, describe, expect, it } from 'vitest';
import { type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});

describe('unknown paths', () => {
  it.each(['/nope', '/namespaces/a/b', '/health/x', '/admin', '/KV/a'])('return 404: %s', async (url) => {
    for (const method of ['GET', 'POST', 'PUT']) {
      const response = await opened.call(method, url, { payload: 'x' });
      expect([response.statusCode, response.json().code]).toEqual([404, 'NO_SUCH_PATH']);
      expect(response.headers['content-type']).toBe('application/problem+json');
    }
  });

  it('return 400 if the path cannot be decoded', async () => {
    expect((await opened.call('GET', '/namespaces/%FF')).json().code).toBe('INVALID_REQUEST');
  });
});

describe('methods that a path does not support', () => {
  it.each([
    ['POST', '/', 'GET, HEAD'],
    ['POST', '/kv/a', 'DELETE, GET, HEAD, PATCH, PUT'],
    ['POST', '/kv/a/', 'DELETE, GET, HEAD, PATCH, PUT'],
    ['OPTIONS', '/kv/a%2Fb', 'DELETE, GET, HEAD, PATCH, PUT'],
    ['PUT', '/kv', 'DELETE, GET, HEAD, POST'],
    ['POST', '/namespaces', 'GET, HEAD'],
    ['POST', '/namespaces/a', 'DELETE, GET, HEAD, PUT'],
    ['GET', '/replicate/', 'POST'],
    ['POST', '/metrics', 'GET, HEAD'],
    ['PUT', '/admin/wan', 'GET, HEAD, POST'],
    ['DELETE', '/openapi.json', 'GET, HEAD'],
    ['PROPFIND', '/kv/a', 'DELETE, GET, HEAD, PATCH, PUT'],
    ['QUERY', '/kv/a', 'DELETE, GET, HEAD, PATCH, PUT'],
  ])('return 405: %s %s', async (method, url, allow) => {
    const response = await opened.call(method, url);
    expect([response.statusCode, response.json().code, response.headers.allow]).toEqual([
      405,
      'METHOD_NOT_ALLOWED',
      allow,
    ]);
    expect(response.json().allow).toEqual(allow.split(', '));
  });

  it('include those of the batch route', async () => {
    expect((await opened.call('PROPFIND', '/kv/batch')).headers.allow).toBe('DELETE, GET, HEAD, PATCH, POST, PUT');
  });
});
