// @module-tag ci

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type Opened, openHttp } from './http.testing.ts';
import { closeClients, problem, RawClient } from './raw-client.testing.ts';

const SHOP = 'https://shop.example';
const OTHER = 'http://page.example';
const KEPT_TO_ITSELF = '\r\nCross-Origin-Resource-Policy: same-origin\r\n';

type Headers = Readonly<Record<string, string>>;
type Server = Opened & { readonly port: number };

/** With the default settings. */
let usual: Server;
/** With a list of hosts, and one origin that is allowed. */
let listed: Server;
beforeAll(async () => {
  const listening = async (opened: Opened): Promise<Server> =>
    Object.assign(opened, { port: (await opened.http.listen('127.0.0.1', 0)).port });
  usual = await listening(await openHttp({ withWan: true }));
  listed = await listening(
    await openHttp({ corsOrigins: [SHOP], allowedHosts: ['db.example', '*.nodes.example', '[::1]'] }),
  );
});
afterAll(() => Promise.all([usual.http.stop(0), listed.http.stop(0)]));
beforeEach(async () => {
  for (const server of [usual, listed]) {
    await server.reset();
    await server.call('PUT', '/kv/code', {
      headers: { host: 'db.example', 'content-type': 'text/javascript' },
      payload: 'secret = 1',
    });
    server.node.calls.length = 0;
  }
});
afterEach(closeClients);

// A repeated header is not plain, so Node's parser reads that request.
describe.each([
  ['the plain reader', ''],
  ["Node's reader", 'Via: a\r\nVia: b\r\n'],
])('through %s', (_reader, more) => {
  /** Returns the beginning of the response, with all its headers. */
  const ask = ({ port }: Server, line: string, headers: Headers): Promise<string> => {
    const lines = Object.entries({ Host: 'db.example:8001', 'Content-Length': '0', ...headers });
    const client = new RawClient(port).send(
      `${line} HTTP/1.1\r\n${lines.map(([name, value]) => `${name}: ${value}\r\n`).join('')}${more}\r\n`,
    );
    return new Promise((resolve) => client.socket.once('data', resolve));
  };
  const rejection = problem(403, 'FORBIDDEN');
  const success = /^HTTP\/1.1 20\d /;
  const loadedAs = (destination: string, mode = 'no-cors'): Headers => ({
    'Sec-Fetch-Site': 'cross-site',
    'Sec-Fetch-Mode': mode,
    'Sec-Fetch-Dest': destination,
  });

  it('a page of another origin is rejected at every route that changes something', async () => {
    const routes = Object.entries(usual.http.app.swagger().paths ?? {}).flatMap(([path, methods]) =>
      Object.keys(methods ?? {})
        .filter((method) => method !== 'get' && method !== 'head')
        .map((method) => `${method.toUpperCase()} ${path.replaceAll(/\{\w+\}/g, 'a')}`),
    );
    expect(routes).toContain('POST /namespaces/a/restore');
    for (const route of routes) expect(await ask(usual, route, { Origin: OTHER }), route).toMatch(rejection);
    expect(usual.node.calls).toEqual([]);
  });

  it.each<[string, Headers]>([
    ['another site', { Origin: OTHER, 'Sec-Fetch-Site': 'cross-site' }],
    ['a neighbour of the same site', { Origin: 'https://www.example', 'Sec-Fetch-Site': 'same-site' }],
    ['another port', { Origin: 'http://db.example:3000' }],
    ['a page that hides its origin', { Origin: 'null' }],
    ['a form that opens the response', { ...loadedAs('document', 'navigate'), Origin: OTHER }],
    ['a page that only names an allowed one as its referrer', { Origin: 'null', Referer: `${SHOP}/` }],
  ])('a write from %s is rejected', async (_who, headers) => {
    const response = await ask(listed, 'DELETE /kv/code', headers);
    expect(response).toMatch(rejection);
    expect(response).toContain('--cors-origins');
    expect(listed.node.calls).toEqual([]);
  });

  it.each<[string, Headers]>([
    ['a program', {}],
    ["Node's fetch", { 'Sec-Fetch-Mode': 'cors' }],
    ["the node's own page", { Origin: 'http://db.example:8001' }],
    ['its own page behind a proxy with TLS', { Origin: 'https://proxy.example', 'Sec-Fetch-Site': 'same-origin' }],
    ['the console behind a proxy without TLS', { Origin: 'http://proxy.example', 'Meridian-Timeout': '1000' }],
    ['an allowed page', { Origin: SHOP, 'Sec-Fetch-Site': 'cross-site' }],
  ])('a write from %s is done', async (_who, headers) => {
    expect(await ask(listed, 'DELETE /kv/code', headers)).toMatch(success);
  });

  it('a page of another origin cannot embed a value, or learn whether it exists', async () => {
    for (const headers of [loadedAs('script'), loadedAs('image'), loadedAs('iframe', 'navigate')])
      for (const key of ['code', 'none']) expect(await ask(usual, `GET /kv/${key}?raw`, headers)).toMatch(rejection);
    expect(usual.node.calls).toEqual([]);
  });

  it('a browser that does not say who asks is instructed to keep every response from other origins', async () => {
    for (const path of ['/kv/code?raw', '/kv/code', '/kv/none?raw', '/kv/', '/metrics'])
      expect(await ask(listed, `GET ${path}`, { Referer: `${OTHER}/` }), path).toContain(KEPT_TO_ITSELF);
  });

  it('a link on another page leads to a value', async () => {
    expect(await ask(usual, 'GET /kv/code?raw', loadedAs('document', 'navigate'))).toMatch(success);
  });

  it('an allowed page can embed a value', async () => {
    const response = await ask(listed, 'GET /kv/code?raw', { ...loadedAs('script'), Referer: `${SHOP}/cart` });
    expect(response).toMatch(success);
    expect(response).not.toContain(KEPT_TO_ITSELF);
  });

  it('any host is served by default', async () => {
    expect(await ask(usual, 'GET /kv/code', { Host: 'page.example' })).toMatch(success);
  });

  it.each(['db.example', 'DB.example.:80', 'us-1.nodes.example:8001', '[::1]:8001', '127.0.0.1:8001'])(
    'the host %s is served, as one of the list or the address of the connection',
    async (Host) => expect(await ask(listed, 'GET /kv/code', { Host })).toMatch(success),
  );

  it.each(['page.example', 'db.example.page.example', 'mydb.example', 'nodes.example', '127.0.0.1.page.example'])(
    'the host %s is rejected, also if the browser takes the page for one of the node',
    async (Host) => {
      const response = await ask(listed, 'GET /kv/code', { Host, 'Sec-Fetch-Site': 'same-origin' });
      expect(response).toMatch(rejection);
      expect(response).toContain('--allowed-hosts');
      expect(listed.node.calls).toEqual([]);
    },
  );
});
