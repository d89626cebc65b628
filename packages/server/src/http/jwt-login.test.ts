// @module-tag ci

import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { ISSUER, type IssuerKey, KeyServer, newKey, ruleWith, sign } from '../adapters/jwt/issuer.testing.ts';
import { type Opened, openHttp } from './http.testing.ts';
import { closeClients, problem, RawClient, READERS } from './raw-client.testing.ts';

let key: IssuerKey;
let unreachable: IssuerKey;
let keyServer: KeyServer;
let closed: Opened;
let logOnly: Opened;
let port: number;

beforeAll(async () => {
  [key, unreachable] = await Promise.all([newKey('k1'), newKey('k2')]);
  keyServer = new KeyServer(key);
  const rule = ruleWith({ url: await keyServer.listen() }, { clockToleranceSeconds: 0 });
  const missing = ruleWith({ path: '/nowhere/login.jwks' }, { issuer: 'https://unreachable.example' });
  const issuers = [rule, missing];
  const rules: AccessRules = { mode: 'enforce', tokens: [], roles: new Map(), anonymous: [], issuers };
  [closed, logOnly] = await Promise.all([openHttp({ access: rules }), openHttp({ access: { ...rules, mode: 'log' } })]);
  ({ port } = await closed.http.listen('127.0.0.1', 0));
});
afterAll(async () => {
  await closed.http.stop(0);
  for (const { access } of [closed, logOnly]) access.stop();
  await keyServer.close();
});
beforeEach(async () => {
  for (const opened of [closed, logOnly]) await opened.reset();
});
afterEach(closeClients);

const withToken = (request: string, token: string) =>
  request.replace('Host: a\r\n', `Host: a\r\nX-Request-Id: r\r\nAuthorization: Bearer ${token}\r\n`);
const GET = 'GET /kv/a HTTP/1.1\r\nHost: a\r\n\r\n';

describe('a client with a JWT', () => {
  it.each(READERS)('can write: %s', async (reader, write) => {
    const token = await sign(key, { sub: reader });
    await new RawClient(port).send(withToken(write, token)).until(/^HTTP\/1.1 201 /);
    await new RawClient(port).send(withToken(GET, token)).until(/^HTTP\/1.1 200 [\s\S]*"value":"YWJj"/);
  });

  it('gets the responses to pipelined requests in their order', async () => {
    const [[, write]] = READERS;
    const requests = [write, GET, GET.replace('/kv/a', '/kv/b')].map((request) => withToken(request, '%'));
    const token = await sign(key, { sub: 'pipelining' });
    const { text } = await new RawClient(port).send(requests.join('').replaceAll('%', token)).until(/ 404 /);
    expect(text.match(/HTTP\/1.1 \d+/g)).toEqual(['HTTP/1.1 201', 'HTTP/1.1 200', 'HTTP/1.1 404']);
  });

  it('may do what its roles allow, and is named in the log', async () => {
    const asks = async (claims: Parameters<typeof sign>[1]) =>
      new RawClient(port).send(withToken(GET.replace('/kv/a', '/metrics'), await sign(key, claims)));
    await (await asks({ sub: 'bob\n\u001b[31m' })).until(problem(403, 'FORBIDDEN'));
    await (await asks({ sub: undefined as never, roles: 'writers of letters' })).until(problem(403, 'FORBIDDEN'));
    expect(closed.logged.map(({ fields }) => fields)).toMatchObject([
      { client: `jwt bob??[31m (issuer ${ISSUER})`, verb: 'monitor', address: '127.0.0.1', requestId: 'r' },
      { client: `jwt ? (issuer ${ISSUER})`, verb: 'monitor' },
    ]);
  });

  it('is remembered until the token expires', async () => {
    const token = await sign(key, { exp: Math.floor(Date.now() / 1_000) + 3 });
    await new RawClient(port).send(withToken(GET, token)).until(/^HTTP\/1.1 404 /);
    expect(closed.access.identify(`Bearer ${token}`)).toHaveProperty('service');
    await expect
      .poll(async () => (await closed.access.identify(`Bearer ${token}`)).name)
      .toBe('unknown credentials (JWT: expired)');
  });

  it('is rejected for each reason with the same response, and only the log has the reason', async () => {
    const tokens = [
      await sign(key, { exp: 1 }),
      await sign(key, { iss: 'https://evil.example' }),
      await sign(await newKey('k1')),
      'a.b.c',
      'mrd_stolen',
    ];
    const responses = new Set<string>();
    for (const token of tokens) {
      const client = await new RawClient(port).send(withToken(GET, token)).until(problem(401, 'UNAUTHENTICATED'));
      responses.add(client.text.replace(/Date: .*/, ''));
    }
    expect(responses.size).toBe(1);
    expect(closed.logged.map(({ fields }) => fields.client)).toEqual([
      'unknown credentials (JWT: expired)',
      'unknown credentials (JWT: unknown issuer)',
      'unknown credentials (JWT: wrong signature)',
      'unknown credentials (JWT: damaged)',
      'unknown credentials',
    ]);
    for (const token of tokens) expect(JSON.stringify(closed.logged)).not.toContain(token);
  });

  it.each(['/kv/a', '/namespaces/', '/metrics', '/admin/tokens', '/health/', '/nowhere'])(
    'is asked to come back if the keys of its issuer cannot be loaded: %s',
    async (path) => {
      const token = await sign(unreachable, { iss: 'https://unreachable.example' });
      const { text } = await new RawClient(port)
        .send(withToken(GET.replace('/kv/a', path), token))
        .until(problem(503, 'REPLICA_UNAVAILABLE'));
      expect(text).toContain('\r\nRetry-After: 1\r\n');
      expect(text).not.toContain('WWW-Authenticate');
      await new RawClient(port).send(withToken(GET.replace('/kv/a', '/health/live'), token)).until(/^HTTP\/1.1 200 /);
    },
  );

  it('is told apart in mode "log", where everything is allowed', async () => {
    const { port: open } = await logOnly.http.listen('127.0.0.1', 0);
    await new RawClient(open).send(withToken(GET, await sign(key, { exp: 1 }))).until(/^HTTP\/1.1 404 /);
    await new RawClient(open).send(withToken(GET, await sign(key))).until(/^HTTP\/1.1 404 /);
    await logOnly.http.stop(0);
    expect(logOnly.logged).toMatchObject([
      { message: 'access would be refused', fields: { client: 'unknown credentials (JWT: expired)' } },
    ]);
  });
});
