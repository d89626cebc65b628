// @module-tag ci

import { ASKS_FOR_SHARING, type InnerRequest, SHARED_REQUESTS_MEDIA } from '@meridian/core/base/shared-requests';
import { ACCEPT_REQUESTING_TICKET } from '@meridian/core/base/write-id';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { sha256 } from '../../adapters/system/sha256.ts';
import { type Opening, openHttp } from '../http.testing.ts';
import { closeClients, RawClient } from '../raw-client.testing.ts';

const JSON_BODY = { 'content-type': 'application/json' };
const put = (key: string, value: unknown): InnerRequest => ['PUT', key, JSON_BODY, JSON.stringify({ value })];
const get = (key: string): InnerRequest => ['GET', key, {}];
const ACCESS: Opening['access'] = {
  mode: 'enforce',
  tokens: [{ name: 'cart', sha256: sha256('mrd_cart'), roles: ['cart'] }],
  roles: new Map([['cart', [{ namespace: 'default', prefix: 'cart', verbs: ['read', 'write'] }]]]),
  anonymous: [],
};

afterEach(closeClients);

async function listen(opening: Opening = {}) {
  const opened = await openHttp(opening);
  onTestFinished(() => opened.http.stop(0));
  const { port } = await opened.http.listen('127.0.0.1', 0);
  return { ...opened, call: opened.call.bind(opened), put: opened.put.bind(opened), port };
}

/** The status of each inner request, by its index. */
function statusesIn(text: string): readonly number[] {
  const statuses: number[] = [];
  for (const [, index, status] of text.matchAll(/(\d{1,2}) (\d{3}) \d+ \d+ \d+\n/g))
    statuses[Number(index)] = Number(status);
  return statuses;
}

describe.each([
  ['the fast path', 'HTTP/1.1'],
  ["Node's server", 'HTTP/1.0'],
])('shared requests on %s', (_reader, version) => {
  function send(port: number, requests: unknown, headers = 'Connection: close\r\n', path = '/kv/batch'): RawClient {
    const body = JSON.stringify(requests);
    return new RawClient(port).send(
      `POST ${path} ${version}\r\nHost: a\r\n${headers}Content-Type: ${SHARED_REQUESTS_MEDIA}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
    );
  }
  const statuses = async (...sent: Parameters<typeof send>) => statusesIn((await send(...sent).closed()).text);

  it('start in their order, and each gets its own response', async () => {
    const { port, call } = await listen();
    const requests = [
      put('a', 1),
      put('a', 2),
      get('none'),
      ['PUT', 'b', JSON_BODY, '{'],
      get('?prefix=a'),
      ['DELETE', '', {}],
    ];
    expect(await statuses(port, requests)).toEqual([201, 200, 404, 400, 421, 421]);
    expect((await call('GET', '/kv/a')).json().value).toBe(2);
  });

  it('do not wait for a slow one', async () => {
    const { port, node } = await listen();
    const held = Promise.withResolvers<void>();
    const { keyValues } = node.service;
    const read = keyValues.get.bind(keyValues);
    keyValues.get = (...args) => held.promise.then(() => read(...args));
    const client = await send(port, [get('slow'), put('a', 1)]).until(/1 201 /);
    expect(client.text).toContain('X-Accel-Buffering: no');
    held.resolve();
    expect(statusesIn((await client.closed()).text)).toEqual([404, 201]);
  });

  it('leave a large value to a request of its own', async () => {
    const { port, put: store } = await listen();
    await store('/kv/large', { value: 'x'.repeat(70_000) });
    await store('/kv/medium', { value: 'x'.repeat(60_000) });
    expect(await statuses(port, [get('large'), get('medium')])).toEqual([421, 200]);
  });

  it('are each checked, logged and charged with the credentials of the outer request', async () => {
    const rateLimits = { perToken: { perSecond: 0.01, burst: 3 }, perAddress: undefined, byRole: new Map() };
    const { port, logged } = await listen({ access: ACCESS, rateLimits });
    const withOwnToken = ['GET', 'cart', { authorization: 'Bearer mrd_cart' }];
    expect(await statuses(port, [get('cart'), withOwnToken])).toEqual([401, 421]);
    const requests = [put('cart', 1), put('other', 1), get('cart2'), get('cart')];
    expect(await statuses(port, requests, 'Connection: close\r\nAuthorization: Bearer mrd_cart\r\n')).toEqual([
      201, 403, 404, 429,
    ]);
    expect(logged).toContainEqual(expect.objectContaining({ fields: expect.objectContaining({ verb: 'write' }) }));
  });

  it.each([
    ['malformed', {}, '', 415],
    ['from another site', [put('a', 1)], 'Origin: https://other.example\r\n', 403],
    ['too large', [put('a', 'x'.repeat(270_000))], '', 413],
  ])('are rejected as a whole if they are %s', async (_what, requests, headers, status) => {
    const { port, call } = await listen();
    const { text } = await send(port, requests, `Connection: close\r\n${headers}`).closed();
    expect([Number(text.slice(9, 12)), (await call('GET', '/kv/a')).statusCode]).toEqual([status, 404]);
  });

  it('stay in the transaction route of their path', async () => {
    const { port, call } = await listen();
    await call('PUT', '/namespaces/exact', { headers: JSON_BODY, payload: '{"mode":"strong"}' });
    const transaction = ['POST', '', JSON_BODY, '{"operations":[{"op":"get","key":"a"}]}'];
    const path = '/namespaces/exact/transaction';
    expect(await statuses(port, [transaction, get('/../kv/a')], undefined, path)).toEqual([200, 421]);
  });

  it('each say that the node drains, and end their connection', async () => {
    const { port } = await listen({ isDraining: () => true, shedsConnections: () => true });
    const { text } = await send(port, [get('a'), get('b')], 'Connection: keep-alive\r\n').closed();
    expect(text.match(/Meridian-Draining: 1/g)).toHaveLength(2);
  });
});

it('a strong namespace has the header Meridian-Batching only for a client that asks for sharing', async () => {
  const { port, call } = await listen();
  await call('PUT', '/namespaces/exact', { headers: JSON_BODY, payload: '{"mode":"strong"}' });
  const offer = async (namespace: string, accept: string) =>
    (await fetch(`http://127.0.0.1:${port}/namespaces/${namespace}/kv/a`, { headers: { accept } })).headers.get(
      'meridian-batching',
    );
  expect(await offer('exact', ACCEPT_REQUESTING_TICKET)).toBeNull();
  expect(await offer('exact', ACCEPT_REQUESTING_TICKET + ASKS_FOR_SHARING)).toBe('shared');
  expect(await offer('default', ACCEPT_REQUESTING_TICKET + ASKS_FOR_SHARING)).toBe('1, shared');
});
