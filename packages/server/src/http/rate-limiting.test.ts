// @module-tag ci

import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import type { RateLimits } from '@meridian/core/cluster/access/rate-limits';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { sha256 } from '../adapters/system/sha256.ts';
import { type Opened, openHttp } from './http.testing.ts';
import { closeClients, problem, RawClient, READERS } from './raw-client.testing.ts';

/** So slow that no test sees a bucket refill. */
const slow = (burst: number) => ({ perSecond: 0.01, burst });
const ACCESS: AccessRules = {
  mode: 'enforce',
  tokens: [
    { name: 'shop', sha256: sha256('mrd_shop'), roles: ['writer'] },
    { name: 'import', sha256: sha256('mrd_import'), roles: ['writer', 'importer'] },
  ],
  roles: new Map([['importer', []]]),
  anonymous: [],
};
const LIMITS: RateLimits = { perToken: slow(3), perAddress: slow(10), byRole: new Map([['importer', slow(5)]]) };

let opened: Opened;
let port: number;
beforeEach(async () => {
  opened = await openHttp({ access: ACCESS, rateLimits: LIMITS, trustedProxies: ['127.0.0.1'] });
  ({ port } = await opened.http.listen('127.0.0.1', 0));
});
afterEach(async () => {
  closeClients();
  await opened.http.stop(0);
});

const bearer = (token: string) => `Authorization: Bearer ${token}\r\n`;
/** Sends a request on a connection of its own, and returns the status and the whole response. */
async function ask(request: string, headers = '', body = '') {
  const length = body === '' ? '' : `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n`;
  const { text } = await new RawClient(port)
    .send(`${request} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n${headers}${length}\r\n${body}`)
    .closed();
  return { status: Number(text.slice(9, 12)), text };
}
async function statuses(count: number, request: string, headers = ''): Promise<readonly number[]> {
  const all: number[] = [];
  for (let at = 0; at < count; at++) all.push((await ask(request, headers)).status);
  return all;
}

describe('a client that sends too many requests', () => {
  it('is rejected by its token, wherever it connects from, and others are not', async () => {
    expect(await statuses(4, 'GET /kv/a', bearer('mrd_shop'))).toEqual([404, 404, 404, 429]);
    expect((await ask('GET /kv/a', `${bearer('mrd_shop')}X-Forwarded-For: 1.1.1.1\r\n`)).status).toBe(429);
    expect(await statuses(6, 'GET /kv/a', `${bearer('mrd_import')}X-Forwarded-For: 1.1.1.1\r\n`)).toEqual([
      404, 404, 404, 404, 404, 429,
    ]);
  });

  it('is rejected by its address before its credentials are checked', async () => {
    expect((await statuses(11, 'GET /kv/a', bearer('mrd_wrong'))).slice(-2)).toEqual([401, 429]);
    expect((await ask('GET /kv/a', bearer('mrd_shop'))).status).toBe(429);
    expect((await ask('GET /kv/a', `${bearer('mrd_shop')}X-Forwarded-For: 1.1.1.1\r\n`)).status).toBe(404);
  });

  it('learns which limit it has reached, and when to come back', async () => {
    await statuses(3, 'GET /kv/a', bearer('mrd_shop'));
    const { text } = await ask('GET /kv/a', `${bearer('mrd_shop')}X-Request-Id: r4\r\n`);
    expect(text).toMatch(problem(429, 'RATE_LIMITED'));
    expect(text).toMatch(/\r\nRetry-After: 100\r\n/);
    expect(text).toContain('"limit":"perToken","perSecond":0.01,"burst":3,"retryAfterSeconds":100,"requestId":"r4"');
    expect(opened.logged).toMatchObject([
      { level: 'warn', fields: { requestId: 'r4', client: 'token shop', address: '127.0.0.1', limit: 'perToken' } },
    ]);
  });

  it.each(READERS)('is rejected before anything is done: %s', async (_reader, write) => {
    await statuses(3, 'GET /kv/a', bearer('mrd_shop'));
    const before = opened.node.calls.length;
    const socket = new RawClient(port).send(write.replace('Host: a\r\n', `Host: a\r\n${bearer('mrd_shop')}`));
    await socket.until(problem(429, 'RATE_LIMITED'));
    expect(opened.node.calls).toHaveLength(before);
  });

  it('is rejected before its body has arrived', async () => {
    await statuses(3, 'GET /kv/a', bearer('mrd_shop'));
    const head = `PUT /kv/a HTTP/1.1\r\nHost: a\r\n${bearer('mrd_shop')}Content-Length: 1000000\r\n\r\nabc`;
    const { text } = await new RawClient(port).send(head).until(problem(429, 'RATE_LIMITED'));
    expect(text).toContain('\r\nConnection: close\r\n');
  });
});

describe('a batch', () => {
  const batch = (operations: number) =>
    JSON.stringify({ operations: Array.from({ length: operations }, () => ({ op: 'get', key: 'a' })) });

  it('counts as the number of its operations', async () => {
    expect((await ask('POST /kv/batch', bearer('mrd_shop'), batch(3))).status).toBe(200);
    expect((await ask('GET /kv/a', bearer('mrd_shop'))).status).toBe(429);
    expect((await ask('GET /kv/a', bearer('mrd_import'))).status).toBe(404);
    const before = opened.node.calls.length;
    expect((await ask('POST /kv/batch', bearer('mrd_import'), batch(5))).status).toBe(429);
    expect(opened.node.calls).toHaveLength(before);
  });

  it('may have more operations than a burst', async () => {
    expect((await ask('POST /kv/batch', bearer('mrd_shop'), batch(9))).status).toBe(200);
  });
});

it('responds to health checks however many there are', async () => {
  for (const path of ['/health/live', '/health/ready', '/health/cluster', '/health/'])
    expect(new Set(await statuses(12, `GET ${path}`))).toEqual(new Set([200]));
  expect(new Set(await statuses(12, 'OPTIONS /'))).toEqual(new Set([200]));
  expect((await ask('GET /kv/a', bearer('mrd_shop'))).status).toBe(404);
});

it('names the client behind a trusted proxy in the log', async () => {
  await ask('GET /kv/a', 'X-Forwarded-For: 1.1.1.1\r\n');
  await ask('PUT /namespaces/new', `${bearer('mrd_shop')}X-Forwarded-For: 1.1.1.2\r\n`, '{}');
  expect(opened.logged.map(({ fields }) => fields.address)).toEqual(['1.1.1.1', '1.1.1.2']);
});

describe.each([
  ['its token', ''],
  ['its address', 'GET /kv/a'],
])('a duplicate of a batch that has used up the limit of %s', (_limit, filler) => {
  const id = (sequence: number) => `Accept: application/json;write-id=client01.0.${sequence}.1\r\n`;
  const increments = ['a', 'b'].map((key) => ({ op: 'increment', key }));
  const batch = (headers: string, operations: readonly object[] = increments, path = '/kv/batch') =>
    ask(`POST ${path}`, headers, JSON.stringify({ operations }));
  const first = bearer('mrd_shop') + id(1);
  const useUpLimit = () => (filler ? statuses(10, filler, bearer('mrd_wrong')) : undefined);

  it('gets the stored results a few times, and applies nothing', async () => {
    const results = (text: string) => JSON.parse(text.slice(text.indexOf('{'))).results;
    const original = results((await batch(first)).text);
    expect(original).toMatchObject([{ value: 1 }, { value: 1 }]);
    await useUpLimit();
    for (const path of ['/kv/batch', '/result-of/kv/batch', '/kv/batch', '/kv/batch'])
      expect(results((await batch(first, increments, path)).text)).toEqual(original);
    expect((await batch(first)).status).toBe(429);
  });

  it('is limited if its id, credentials or route differ', async () => {
    await batch(first);
    await useUpLimit();
    await ask('GET /kv/a', bearer('mrd_shop'));
    expect((await batch(bearer('mrd_shop') + id(2))).status).toBe(429);
    expect((await ask('POST /kv/', first, '{"key":"c","value":1}')).status).toBe(429);
    expect((await batch(bearer('mrd_wrong') + id(1))).status).toBe(filler ? 429 : 401);
  });

  it('cannot carry other writes', async () => {
    await batch(first);
    await useUpLimit();
    expect((await batch(first, [...increments, { op: 'increment', key: 'c' }])).status).toBe(400);
  });

  it('is charged for its reads', async () => {
    const operations = [...increments, { op: 'get', key: 'c' }];
    expect((await batch(first, operations)).status).toBe(200);
    await useUpLimit();
    expect((await batch(first, operations)).status).toBe(429);
  });
});
