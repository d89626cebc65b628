import { expect, it, onTestFinished, vi } from 'vitest';
import { Connection, endpointOf } from './connection.ts';

it.each([
  ['/console', ''],
  ['/console/db/console/', '/console/db'],
])('finds the API of the page %s', (pathname, path) => {
  expect(endpointOf({ origin: 'http://a', pathname })).toBe(`http://a${path}`);
});

it('keeps a client for each namespace, which sends the token and rounds no number', async () => {
  const response = new Response('{"value":1.10}', { headers: { 'meridian-region': 'us' } });
  const fetch = vi.spyOn(globalThis, 'fetch').mockResolvedValue(response);
  onTestFinished(() => fetch.mockRestore());
  const connection = new Connection('http://a', 'secret');
  expect(connection.client()).toBe(connection.client('default'));
  expect(JSON.stringify((await connection.client('shop').get('k'))?.value)).toBe('1.10');
  expect(fetch.mock.calls).toMatchObject([
    ['http://a/namespaces/shop/kv/k', { headers: { authorization: 'Bearer secret' } }],
  ]);
});
