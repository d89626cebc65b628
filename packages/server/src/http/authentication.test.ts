import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { sha256 } from '../adapters/system/sha256.ts';
import { type Opened, openHttp } from './http.testing.ts';
import { closeClients, problem, RawClient, READERS } from './raw-client.testing.ts';

const ORIGIN = 'https://shop.example';
const RULES: AccessRules = {
  mode: 'enforce',
  tokens: [
    { name: 'shop', sha256: sha256('mrd_shop'), roles: ['writer'] },
    { name: 'operator', sha256: sha256('mrd_operator'), roles: ['admin'] },
    { name: 'dashboard', sha256: sha256('mrd_dashboard'), roles: ['monitor'] },
    { name: 'cart', sha256: sha256('mrd_cart'), roles: ['cart'] },
  ],
  roles: new Map([['cart', [{ namespace: 'default', prefix: 'cart', verbs: ['write'] }]]]),
  anonymous: [],
};

let closed: Opened;
let logOnly: Opened;
let readable: Opened;
let port: number;
beforeAll(async () => {
  [closed, logOnly, readable] = await Promise.all([
    openHttp({ access: RULES, corsOrigins: [ORIGIN], withWan: true }),
    openHttp({ access: { ...RULES, mode: 'log' } }),
    openHttp({ access: { ...RULES, anonymous: ['reader'] } }),
  ]);
  ({ port } = await closed.http.listen('127.0.0.1', 0));
});
afterAll(() => closed.http.stop(0));
beforeEach(async () => {
  for (const opened of [closed, logOnly, readable]) await opened.reset();
});
afterEach(closeClients);

const as = (token: string) => ({ authorization: `Bearer ${token}` });

describe('a request to a closed cluster', () => {
  it.each([
    ['mrd_dashboard', 403],
    ['mrd_shop', 404],
  ])('gets the same error for a missing namespace in a batch as alone: %s', async (token, status) => {
    const [headers, payload] = [
      { ...as(token), 'content-type': 'application/json' },
      '{"operations":[{"op":"get","key":"a"}]}',
    ];
    expect((await closed.call('GET', '/namespaces/none/kv/a', { headers })).statusCode).toBe(status);
    expect((await closed.call('POST', '/namespaces/none/kv/batch', { headers, payload })).statusCode).toBe(status);
  });

  it('is allowed what the roles of its token allow', async () => {
    expect((await closed.put('/kv/a', { value: 1 }, as('mrd_shop'))).statusCode).toBe(201);
    expect((await closed.call('GET', '/kv/a', { headers: as('mrd_shop') })).json().value).toBe(1);
    expect((await closed.call('GET', '/kv/a', { headers: { authorization: 'bearer  mrd_shop' } })).statusCode).toBe(
      200,
    );
    const rejected = await closed.call('PUT', '/namespaces/new', { headers: as('mrd_shop') });
    expect(rejected.headers['www-authenticate']).toBe('Bearer error="insufficient_scope"');
    expect([rejected.statusCode, rejected.json()]).toMatchObject([
      403,
      { code: 'FORBIDDEN', verb: 'admin', namespace: 'new' },
    ]);
  });

  it('gets the result of a write only as its sender, and with its permission', async () => {
    const id = { accept: 'application/json;write-id=abcdefgh.0.1.7' };
    await closed.put('/kv/a', { value: 1 }, { ...id, ...as('mrd_shop') });
    const responses = [
      await closed.put('/result-of/kv/a', { value: 1 }, { ...id, ...as('mrd_shop') }),
      await closed.put('/result-of/kv/a', { value: 1 }, { ...id, ...as('mrd_operator') }),
      await readable.put('/result-of/kv/a', { value: 1 }, id),
      await readable.call('DELETE', '/result-of/kv/a', { headers: id }),
    ];
    expect(responses.map(({ statusCode }) => statusCode)).toEqual([201, 504, 401, 401]);
    expect(responses.map(({ headers }) => headers['meridian-replayed'])).toEqual([
      '1',
      undefined,
      undefined,
      undefined,
    ]);
  });

  it('gets no result of a batch with a write that it may not make', async () => {
    const headers = { accept: 'write-id=abcdefgh.0.1.7', 'content-type': 'application/json', ...as('mrd_cart') };
    const payload = JSON.stringify({ operations: ['cart', 'other'].map((key) => ({ op: 'put', key, value: 1 })) });
    const { results } = (await closed.call('POST', '/kv/batch', { headers, payload })).json();
    expect(results).toMatchObject([{ status: 201 }, { status: 403 }]);
    expect((await closed.call('POST', '/result-of/kv/batch', { headers, payload })).statusCode).toBe(504);
  });

  it.each([undefined, 'Bearer mrd_shoq', 'Bearer', 'Bearer mrd_shop mrd_shop', 'Basic mrd_shop', 'mrd_shop', ''])(
    'is rejected with the credentials %j, and the response does not say why',
    async (authorization) => {
      const headers = authorization === undefined ? {} : { authorization };
      const socket = new RawClient(port);
      const line = authorization === undefined ? '' : `Authorization: ${authorization}\r\n`;
      socket.send(`GET /kv/a HTTP/1.1\r\nHost: a\r\nX-Request-Id: r\r\n${line}\r\n`);
      await socket.until(problem(401, 'UNAUTHENTICATED'));
      const error = authorization?.startsWith('Bearer ') ? ' error="invalid_token"' : '';
      expect(socket.text).toContain(`\r\nWWW-Authenticate: Bearer${error}\r\n`);
      const injected = await closed.call('GET', '/kv/a', { headers: { ...headers, 'x-request-id': 'r' } });
      expect(socket.text.endsWith(injected.payload)).toBe(true);
    },
  );

  it.each(READERS)('is rejected before anything else is checked: %s', async (_reader, write) => {
    for (const path of [
      '/kv/..',
      '/nowhere',
      '/kv/%FF',
      '/health/%6Cive',
      '/health/live/x',
      '/openapi.json/x',
      '//docs',
    ]) {
      const socket = new RawClient(port).send(write.replace('/kv/a', path));
      await socket.until(problem(401, 'UNAUTHENTICATED'));
    }
    expect(closed.node.calls).toEqual([]);
  });

  it.each([
    ['PUT /kv/a', 'text/plain'],
    ...['POST /kv/batch', 'POST /result-of/kv/batch', 'POST /transaction'].flatMap((line) =>
      ['application/json', 'application/vnd.meridian.requests+json'].map((type) => [line, type]),
    ),
  ])('is rejected before its body has arrived: %s, %s', async (line, type) => {
    const head = `${line} HTTP/1.1\r\nHost: a\r\nContent-Type: ${type}\r\nContent-Length: 200000\r\n\r\n`;
    const socket = new RawClient(port).send(`${head}abc`);
    await socket.until(problem(401, 'UNAUTHENTICATED'));
    expect(socket.text).toContain('\r\nConnection: close\r\n');
  });

  it.each([
    '/health',
    '/health/',
    '/health/live',
    '/health/ready?',
    '/health/cluster',
    '/openapi.json',
    '/docs/',
    '/console/',
    '/console',
    '/docs/static/index.css',
  ])('needs no credentials for %s', async (path) => {
    await new RawClient(port).send(`GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`).until(/^HTTP\/1.1 [234]0[04] /);
  });

  it.each(['/', '/health', '/health/ready', '/health/live', '/health/cluster'])(
    'needs none for OPTIONS %s, as HAProxy sends it',
    async (path) => {
      await new RawClient(port).send(`OPTIONS ${path} HTTP/1.0\r\n\r\n`).until(/^HTTP\/1.1 200 .*{"status":"ok"}$/s);
    },
  );

  it('learns from OPTIONS that the node is not ready, and nothing at other paths', async () => {
    const options = (path: string) => new RawClient(port).send(`OPTIONS ${path} HTTP/1.0\r\n\r\n`);
    await closed.node.onCluster((cluster) => cluster.node('us-east-1').drain());
    for (const path of ['/', '/health/', '/health/ready']) await options(path).until(/^HTTP\/1.1 503 /);
    await options('/health/live').until(/^HTTP\/1.1 200 /);
    await options('/kv/a').until(problem(401, 'UNAUTHENTICATED'));
  });

  it('gets from / what everybody gets, which says nothing about the node', async () => {
    const get = (accept: string) => new RawClient(port).send(`GET / HTTP/1.1\r\nHost: a\r\nAccept: ${accept}\r\n\r\n`);
    const { text } = await get('*/*').until(/^HTTP\/1.1 200 .*\}$/s);
    expect(text.split('\r\n\r\n')[1]).toBe('{"console":"/console/","docs":"/docs/","openapi":"/openapi.json"}');
    await get('text/html').until(/^HTTP\/1.1 302 .*\r\nLocation: \/console\/\r\n/s);
  });

  it('may read without credentials if anonymous clients have that role, and needs some for everything else', async () => {
    expect((await readable.call('GET', '/kv/')).statusCode).toBe(200);
    expect((await readable.put('/kv/a', { value: 1 })).json().code).toBe('UNAUTHENTICATED');
    expect((await readable.call('GET', '/kv/', { headers: as('wrong') })).statusCode).toBe(401);
  });
});

describe('a page of an allowed origin', () => {
  const ask = (headers: string, method = 'GET') =>
    new RawClient(port).send(`${method} /kv/a HTTP/1.1\r\nHost: a\r\nOrigin: ${ORIGIN}\r\n${headers}\r\n`);

  it('may send a token: the question whether it may needs none', async () => {
    const question = 'Access-Control-Request-Method: PUT\r\nAccess-Control-Request-Headers: authorization\r\n';
    const { text } = await ask(question, 'OPTIONS').until(/^HTTP\/1.1 204 /);
    expect(text).toContain('\r\nAccess-Control-Allow-Headers: authorization\r\n');
  });

  it('can read that it was rejected', async () => {
    const { text } = await ask('').until(problem(401, 'UNAUTHENTICATED'));
    expect(text).toContain(`\r\nAccess-Control-Allow-Origin: ${ORIGIN}\r\n`);
  });
});

describe('the log', () => {
  // A server of its own, because rejections are only counted after the first ones.
  let closed: Opened;
  let port: number;
  beforeAll(async () => {
    closed = await openHttp({ access: RULES, withWan: true });
    ({ port } = await closed.http.listen('127.0.0.1', 0));
  });
  afterAll(() => closed.http.stop(0));
  beforeEach(() => closed.reset());

  const lines = ({ logged }: Opened) => logged.map(({ fields, message }) => ({ message, ...fields }));

  it('has a line for each rejection, with who, what, from where and the request id', async () => {
    await closed.call('GET', '/admin/metrics', { headers: { ...as('mrd_shop'), 'x-request-id': 'r1' } });
    await closed.call('DELETE', '/namespaces/shop?confirm=shop', {
      headers: { ...as('mrd_shop'), 'x-request-id': 'r2' },
    });
    for (const sent of ['', 'Authorization: Bearer no\r\n'])
      await new RawClient(port).send(`GET /kv/a HTTP/1.1\r\nHost: a\r\nX-Request-Id: r3\r\n${sent}\r\n`).until('401');
    const from = { message: 'access refused', address: '127.0.0.1' };
    expect(lines(closed)).toMatchObject([
      { ...from, requestId: 'r1', client: 'token shop', verb: 'monitor' },
      { ...from, requestId: 'r2', client: 'token shop', verb: 'admin', namespace: 'shop' },
      { ...from, requestId: 'r3', client: 'anonymous' },
      { ...from, requestId: 'r3', client: 'unknown credentials' },
    ]);
  });

  it('has a line for each administrative act, with its outcome', async () => {
    const headers = { ...as('mrd_operator'), 'x-request-id': 'r', 'content-type': 'application/json' };
    await closed.call('PUT', '/namespaces/shop', { headers, payload: '{}' });
    await closed.call('DELETE', '/namespaces/none?confirm=none', {
      headers: { ...as('mrd_operator'), 'x-request-id': 'r' },
    });
    await closed.call('POST', '/admin/wan', { headers, payload: '{"heal":true}' });
    const layout = '{"regions":[{"name":"us-east","stores":[{"name":"us-east-1"}]}]}';
    for (const payload of [`{"dryRun":false,"version":9,"layout":${layout}}`, '{"action":"cancel"}'])
      await closed.call('POST', '/admin/rebalance', { headers, payload });
    const act = { message: 'administrative act', client: 'token operator', address: '127.0.0.1', requestId: 'r' };
    expect(lines(closed)).toMatchObject([
      { ...act, act: 'set namespace', target: 'shop', outcome: 'done' },
      { ...act, act: 'drop namespace', target: 'none', outcome: 'NAMESPACE_NOT_FOUND' },
      { ...act, act: 'change links' },
      { ...act, act: 'change layout', outcome: 'LAYOUT_CONFLICT' },
      { ...act, act: 'cancel change of layout', outcome: 'done' },
    ]);
  });

  it('has a line for a delete of many keys, with their count and the time to restore to, and without the prefix', async () => {
    for (const key of ['s3cret1', 's3cret2'])
      await closed.call('PUT', `/kv/${key}`, {
        headers: { ...as('mrd_shop'), 'content-type': 'text/plain' },
        payload: '1',
      });
    await closed.call('DELETE', '/kv/?prefix=s3cret&dryRun=true', { headers: as('mrd_shop') });
    await closed.call('DELETE', '/kv/?prefix=s3cret', { headers: as('mrd_shop') });
    expect(lines(closed)).toMatchObject([
      {
        client: 'token shop',
        act: 'delete by prefix',
        target: 'default',
        deleted: 2,
        beganAt: expect.stringMatching(/Z$/),
      },
    ]);
    expect(JSON.stringify(lines(closed))).not.toContain('s3cret');
  });

  it('has a line for a deletion that a client reports, without the prefix', async () => {
    await closed.call('POST', '/namespaces/default/deletions', {
      headers: { ...as('mrd_shop'), 'content-type': 'application/json' },
      payload: '{"prefix":"s3cret","deleted":7}',
    });
    expect(lines(closed)).toMatchObject([{ client: 'token shop', target: 'default', deleted: 7, outcome: 'done' }]);
    expect(JSON.stringify(lines(closed))).not.toContain('s3cret');
  });

  it('says in mode "log" what would be rejected, and everything is allowed', async () => {
    for (const headers of [{}, as('wrong'), as('mrd_shop')]) {
      expect((await logOnly.call('PUT', '/namespaces/shop', { headers })).statusCode).toBeLessThan(300);
      expect((await logOnly.call('GET', '/namespaces', { headers })).json().namespaces).toHaveLength(2);
      expect((await logOnly.call('GET', '/health/', { headers })).json()).toMatchObject({
        node: 'us-east-1',
        access: 'log',
      });
    }
    const rejected = lines(logOnly).filter(({ message }) => message === 'access would be refused');
    expect(rejected.map((line) => (line as { client?: string }).client)).toEqual([
      'anonymous',
      'unknown credentials',
      'token shop',
    ]);
  });
});
