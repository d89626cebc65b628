import { MeridianError } from '@meridian/core/base/errors';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { stub } from '../../../node/store/context.testing.ts';
import { JSON_HEADERS, openHttp } from '../../http.testing.ts';
import { toStandardForm } from '../../request/proxy-safe-form.ts';
import { ResultLookup } from './result-of.ts';

const server = await openHttp();
afterAll(() => server.http.stop(0));
beforeEach(async () => {
  await server.reset();
  await server.put('/namespaces/exact', { mode: 'strong' });
});

const withId = (id: string) => ({ accept: `application/json, application/json;write-id=abcdefgh.0.${id}` });
const send = (method: string, url: string, body?: object, headers: Record<string, string> = withId('1.7')) =>
  body
    ? server.call(method, url, { headers: { ...JSON_HEADERS, ...headers }, payload: JSON.stringify(body) })
    : server.call(method, url, { headers });
type Response = Awaited<ReturnType<typeof send>>;
const valueAt = async (url: string): Promise<unknown> => (await server.call('GET', url)).json().value;
const comparable = ({ statusCode, headers, body }: Response) => ({
  statusCode,
  headers: { ...headers, date: '', 'x-request-id': '', 'content-length': '' },
  body: body.replaceAll(/"requestId":"[^"]*"/g, ''),
});

function expectUnknown(response: Response): void {
  expect([response.statusCode, response.json().code]).toEqual([504, 'OUTCOME_UNKNOWN']);
  expect(response.headers).not.toHaveProperty('meridian-replayed');
}

function expectReplay(response: Response, original: Response): void {
  const expected = comparable(original);
  expect(comparable(response)).toEqual({ ...expected, headers: { ...expected.headers, 'meridian-replayed': '1' } });
}

const increment = (key: string) => ({ op: 'increment', key });
const get = (key: string) => ({ op: 'get', key });

describe.each(['', '/namespaces/exact'])('under "%s"', (base) => {
  it.each([
    ['PUT', '/kv/a', { value: 2 }, 200, 2],
    ['PATCH', '/kv/a', { increment: 2 }, 200, 3],
    ['PATCH', '/kv/a', { merge: { b: 1 } }, 409, 1],
    ['DELETE', '/kv/a', undefined, 204, undefined],
    ['DELETE', '/kv/b', undefined, 404, 1],
    ['POST', '/kv/', { key: 'b', value: 2 }, 201, 1],
    ['POST', '/kv/', { key: 'a', value: 2 }, 409, 1],
    ['POST', '/kv/batch', { operations: [increment('a'), increment('b'), increment('a'), get('a')] }, 200, 3],
  ])('a lookup of %s %s %j gets its result, but never applies it', async (method, path, body, status, value) => {
    await server.put(`${base}/kv/a`, { value: 1 });
    expectUnknown(await send(method, `/result-of${base}${path}`, body));
    expect([await valueAt(`${base}/kv/a`), await valueAt(`${base}/kv/b`)]).toEqual([1, undefined]);
    const original = await send(method, base + path, body);
    expect(original.statusCode).toBe(status);
    expect(original.headers).not.toHaveProperty('meridian-replayed');
    expectReplay(await send(method, `/result-of${base}${path}`, body), original);
    expect(await valueAt(`${base}/kv/a`)).toBe(value);
    expect(server.logged).toEqual([]);
  });
});

it.each([
  ['no id', {}],
  ['another id', withId('2.7')],
  ['another nonce', withId('1.8')],
  ['a retry flag', withId('1.7.5.e_0.r')],
  ['an idempotency key', { ...withId('1.7'), 'idempotency-key': 'k' }],
])('a lookup with %s finds nothing', async (_name, headers) => {
  await send('PATCH', '/namespaces/exact/kv/a', { increment: 1 });
  expectUnknown(await send('PATCH', '/result-of/namespaces/exact/kv/a', { increment: 1 }, headers));
  expect(await valueAt('/namespaces/exact/kv/a')).toBe(1);
});

it.each([
  ['reads a key before it writes it', [get('a'), increment('a')]],
  ['reads a key between its writes', [increment('a'), get('a'), increment('a')]],
  ['has only invalid writes', [increment('')]],
])('the result of a batch that %s is unknown', async (_name, operations) => {
  await send('POST', '/kv/batch', { operations });
  expectUnknown(await send('POST', '/result-of/kv/batch', { operations }));
});

it('the result of a batch is unknown if one of its writes is', async () => {
  const operations = [increment('a'), increment('a')];
  const original = server.service.keyValues.writeEach.bind(server.service.keyValues);
  const { keyValues } = server.service;
  keyValues.writeEach = (namespace, mutations, options) =>
    options.batchOffset === 1 ? Promise.reject(new Error('lost')) : original(namespace, mutations, options);
  await send('POST', '/kv/batch', { operations }).finally(() => (keyValues.writeEach = original));
  expectUnknown(await send('POST', '/result-of/kv/batch', { operations }));
  expect(await valueAt('/kv/a')).toBe(1);
});

it.each(['FORBIDDEN', 'UNAUTHENTICATED'] as const)('a lookup that ends with %s fails as a whole', async (code) => {
  const lookup = new ResultLookup({ resultsOf: async () => [new MeridianError(code, 'No.')] }, stub({}));
  await expect(lookup.writeEach('default', [], stub({ batchOffset: 0 }))).rejects.toMatchObject({ code });
  expect(lookup.hasFoundResults).toBe(false);
});

it.each([
  ['an id', withId('1.7'), 200],
  ['no id', {}, 504],
  ['a retry flag', withId('1.7.5.e_0.r'), 504],
])('a batch of reads is repeated only by a valid lookup: it has %s', async (_name, headers, status) => {
  expect((await send('POST', '/result-of/kv/batch', { operations: [get('a')] }, headers)).statusCode).toBe(status);
});

it('a batch that reuses the id of another write is rejected as a whole', async () => {
  await send('POST', '/kv/batch', { operations: [increment('a')] });
  const response = await send('POST', '/kv/batch', { operations: [increment('b')] });
  expect(response.json()).not.toHaveProperty('results');
  expect(await valueAt('/kv/b')).toBeUndefined();
});

const { paths } = (await server.call('GET', '/openapi.json')).json<{ paths: Record<string, object> }>();
const WITH_LOOKUP = ['post /kv/', 'put /kv/{key}', 'patch /kv/{key}', 'delete /kv/{key}', 'post /kv/batch'];

it.each(['get', 'head', 'put', 'post', 'patch', 'delete'])(
  'no other %s route exists under the prefix',
  async (method) => {
    for (const [path, operations] of Object.entries(paths)) {
      if (!(method in operations) || WITH_LOOKUP.includes(`${method} ${path.replace('/namespaces/{ns}', '')}`))
        continue;
      const url = `/result-of${path.replace('{ns}', 'exact').replaceAll(/\{\w+\}/g, 'a')}`;
      expect([404, 405], url).toContain((await send(method.toUpperCase(), url)).statusCode);
    }
  },
);

it.each(['/result-of/kv/?prefix=a', '/result-of/kv?prefix=a', '/result-of/kv/', '/result%2Dof/kv/a'])(
  'DELETE %s deletes nothing',
  async (url) => {
    await server.put('/kv/a', { value: 1 });
    expect((await send('DELETE', url)).statusCode).toBeGreaterThanOrEqual(400);
    expect(await valueAt('/kv/a')).toBe(1);
  },
);

it.each(['/result-of', '/result-of/namespaces/x'])('%s takes the method and key from the query', (base) => {
  const request = { method: 'POST', url: `${base}/kv/-?key=a%2F%2Fb&method=DELETE` };
  toStandardForm(request);
  expect(request).toEqual({ method: 'DELETE', url: `${base}/kv/a%2F%2Fb` });
});
