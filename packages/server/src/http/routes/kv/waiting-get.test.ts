import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Opened, openHttp } from '../../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
afterAll(() => opened.http.stop(0));

it('keeps an older version, its tag and its context from a read that waits', async () => {
  const headers = { 'content-type': 'application/json' };
  await opened.call('PUT', '/namespaces/exact', { headers, payload: '{"mode":"strong"}' });
  const later = String((await opened.put('/namespaces/exact/kv/k', { value: 1 })).headers.etag).replace('"v', '"v9');
  const response = await opened.call('GET', '/namespaces/exact/kv/k?wait=0ms&consistency=eventual', {
    headers: { 'if-none-match': later },
  });
  expect([response.statusCode, response.headers.etag, response.headers['meridian-context']]).toEqual([
    304,
    later,
    undefined,
  ]);
});

it.each([
  ['created', false, 'PUT', 200],
  ['changed', true, 'PUT', 200],
  ['deleted', true, 'DELETE', 404],
])('waits until the key is %s, and no longer', async (key, exists, method, status) => {
  const headers = exists
    ? { 'if-none-match': String((await opened.put(`/kv/${key}`, { value: 1 })).headers.etag) }
    : {};
  const { watches, keyValues } = opened.service;
  const news: boolean[] = [];
  watches.readWhenChanged = async (namespace, _key, { isNewToClient }, options) => {
    const before = await keyValues.get(namespace, key, options);
    await opened.call(method, `/kv/${key}`);
    const after = await keyValues.get(namespace, key, options);
    news.push(isNewToClient(before), isNewToClient(after));
    return after;
  };
  onTestFinished(() => void Reflect.deleteProperty(watches, 'readWhenChanged'));
  expect((await opened.call('GET', `/kv/${key}?wait=1s`, { headers })).statusCode).toBe(status);
  expect(news).toEqual([false, true]);
});
