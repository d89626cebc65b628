import { request } from 'node:http';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type Opened, openHttp } from '../http.testing.ts';

const PAGE = 'https://app.example';
const OTHER = 'https://evil.example';

let opened: Opened;
let port: number;
beforeAll(async () => {
  opened = await openHttp({ corsOrigins: [PAGE] });
  ({ port } = await opened.http.listen('127.0.0.1', 0));
});
afterAll(() => opened.http.stop(0));
beforeEach(() => opened.reset());

/** Sends a request like a browser. Node's `fetch` does not allow the header `Origin`. */
const ask = (method: string, path: string, headers: Record<string, string>) =>
  new Promise<{ status: number | undefined; headers: Record<string, string | string[] | undefined> }>(
    (resolve, reject) => {
      const sent = { host: '127.0.0.1', port, method, path, headers };
      request(sent, (response) => {
        response.resume();
        response.on('end', () => resolve({ status: response.statusCode, headers: response.headers }));
      })
        .on('error', reject)
        .end();
    },
  );

describe('pages of other origins', () => {
  it('may read responses with their headers if they are allowed', async () => {
    await opened.put('/kv/a', { value: 1 });
    const { status, headers } = await ask('GET', '/kv/a', { origin: PAGE });
    expect(status).toBe(200);
    expect(headers['access-control-allow-origin']).toBe(PAGE);
    expect(headers['access-control-expose-headers']).toContain('Meridian-Context');
    expect(headers.vary).toBe('Accept, Accept-Encoding, Origin');
    expect((await ask('GET', '/kv/none', { origin: PAGE })).headers['access-control-allow-origin']).toBe(PAGE);
    expect((await ask('GET', '/docs/', { origin: PAGE })).headers['access-control-allow-origin']).toBe(PAGE);
  });

  it('get a response to the preflight of a write', async () => {
    const asked = { 'access-control-request-method': 'PUT', 'access-control-request-headers': 'content-type,if-match' };
    const { status, headers } = await ask('OPTIONS', '/kv/a', { origin: PAGE, ...asked });
    expect(status).toBe(204);
    expect(headers).toMatchObject({
      'access-control-allow-origin': PAGE,
      'access-control-allow-methods': expect.stringContaining('PUT') as string,
      'access-control-allow-headers': 'content-type,if-match',
    });
    expect(opened.node.calls).toEqual([]);
  });

  it('get no headers if they are not allowed', async () => {
    const asked = { 'access-control-request-method': 'PUT' };
    for (const [method, headers] of [
      ['GET', {}],
      ['OPTIONS', asked],
    ] as const) {
      const response = await ask(method, '/kv/a', { origin: OTHER, ...headers });
      expect(Object.keys(response.headers).filter((name) => name.startsWith('access-control'))).toEqual([]);
      expect(response.headers.vary).toBe('Origin');
    }
  });
});

it('no page is allowed if no origin is set', async () => {
  const closed = await openHttp();
  const response = await closed.call('GET', '/health/live', { headers: { origin: PAGE } });
  expect([response.statusCode, response.headers['access-control-allow-origin']]).toEqual([200, undefined]);
  const asked = { origin: PAGE, 'access-control-request-method': 'PUT' };
  const rejected = await closed.call('OPTIONS', '/kv/a', { headers: asked });
  expect([rejected.statusCode, rejected.json().detail]).toEqual([405, expect.stringContaining('--cors-origins')]);
});
