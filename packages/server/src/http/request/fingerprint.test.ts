import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, openHttp } from '../http.testing.ts';

const server = await openHttp();
afterAll(() => server.http.stop(0));
beforeEach(async () => {
  await server.reset();
  await server.put('/namespaces/exact', { mode: 'strong' });
});

const ID = 'application/json, application/json;write-id=abcdefgh.0.1.7';
const TEXT = { 'content-type': 'text/plain' };
type Request = readonly [method: string, path: string, payload: string, headers?: Record<string, string>];

const send = (base: string, [method, path, payload, headers]: Request, accept = ID) =>
  server.call(method, base + path, { headers: { ...JSON_HEADERS, accept, ...headers }, payload });
const read = async (base: string, key = 'a') => (await server.call('GET', `${base}/kv/${key}`)).json();

async function expectRejected(sending: ReturnType<typeof send>): Promise<void> {
  const response = await sending;
  // After the parameter "write-id", clients would repeat the write under a new id.
  expect(response.json()).toMatchObject({ status: 400, code: 'INVALID_PARAMETER', parameter: 'Accept' });
  expect(response.headers).not.toHaveProperty('meridian-replayed');
}

const PUT: Request = ['PUT', '/kv/a', '{"value":1}'];
const putWith = (headers: Record<string, string>): Request => ['PUT', '/kv/a', '{"value":1}', headers];
const batch = (...keys: string[]): Request => [
  'POST',
  '/kv/batch',
  JSON.stringify({ operations: keys.map((key) => ({ op: 'increment', key })) }),
];
const long = (end: string): Request => ['PUT', '/kv/a', `{"value":"${'x'.repeat(40_000)}${end}"}`];

describe.each(['', '/namespaces/exact'])('under "%s"', (base) => {
  it.each<[string, Request, Request]>([
    ['value', PUT, ['PUT', '/kv/a', '{"value":2}']],
    ['long value', long('a'), long('b')],
    ['raw value', ['PUT', '/kv/a', 'a b', TEXT], ['PUT', '/kv/a', 'ab', TEXT]],
    ['content type', ['PUT', '/kv/a', 'a', TEXT], ['PUT', '/kv/a', 'a', { 'content-type': 'text/html' }]],
    ['method', PUT, ['DELETE', '/kv/a', '{"value":1}']],
    ['query', ['PUT', '/kv/a?ttl=50', '{"value":1}'], ['PUT', '/kv/a?ttl=60', '{"value":1}']],
    ['condition', PUT, putWith({ 'if-match': '*' })],
    ['context', PUT, putWith({ 'meridian-context': '' })],
    ['first key of a batch', batch('a'), batch('b')],
    ['length of a batch', batch('a'), batch('a', 'b')],
    ['order of a batch', batch('a', 'a', 'c'), batch('c', 'a', 'a')],
  ])('a copy with another %s is rejected, and so is its lookup', async (_name, original, edited) => {
    const { statusCode } = await send(base, original);
    const before = await read(base);
    await expectRejected(send(base, edited));
    await expectRejected(send(`/result-of${base}`, edited));
    expect((await send(base, original)).statusCode).toBe(statusCode);
    expect([await read(base), (await read(base, 'b')).status]).toEqual([before, 404]);
  });

  it.each<[Request, string]>([
    [['PATCH', '/kv/a', '{"increment":{"é":1,"b":20}}'], '\ufeff{ "increment": {"b": 2e1, "\\u00e9": 1.0} }\n'],
    [batch('a'), '{"operations": [{"key": "\\u0061", "op": "increment"}]}'],
    [['PUT', '/kv/a', '{"a":1}', { 'content-type': 'application/ld+json' }], '{ "a": 1 }'],
  ])('a reformatted copy of %j gets the first result', async (original, reformatted) => {
    const [method, path, , headers] = original;
    const first = await send(base, original);
    const other = { 'content-type': 'application/json; charset=utf-8', 'meridian-timeout': '900', ...headers };
    for (const prefix of ['', '/result-of'])
      expect((await send(prefix + base, [method, path, reformatted, other])).json()).toEqual(first.json());
  });

  it('a copy for another key is a new write, and does not make the node forget the original', async () => {
    await send(base, PUT);
    expect((await send(base, ['PUT', '/kv/b', '{"value":2}'])).statusCode).toBe(201);
    await expectRejected(send(base, ['PUT', '/kv/a', '{"value":2}']));
    expect((await send(`/result-of${base}`, ['PUT', '/kv/b', '{"value":2}'])).statusCode).toBe(201);
  });
});

it.each([
  ['', ''],
  ['', '.r'],
  ['.r', '.r'],
])('with a ticket and the flag "%s", a copy with the flag "%s" must be unedited', async (firstFlag, flag) => {
  const base = '/namespaces/exact';
  const { headers } = await server.call('GET', `${base}/kv/a`, { headers: { accept: ID } });
  const id = `${ID}.${String(headers['meridian-ticket'])}`;
  const session = (await send(base, PUT, id + firstFlag)).headers['meridian-session'] ?? '';
  await expectRejected(send(base, ['PUT', '/kv/a', '{"value":2}'], id + flag));
  expect((await send(base, putWith({ 'meridian-session': String(session) }), id + flag)).statusCode).toBe(201);
});

it('a large batch is applied once, although white space divides its copy into other runs', async () => {
  const operations = ['a', 'b', 'c'].flatMap((key) => [
    { op: 'increment', key },
    { op: 'put', key: `${key}2`, value: [0] },
  ]);
  const compact = JSON.stringify({ operations });
  const padded = compact.replaceAll('[0]', `[${' '.repeat(17_000)}0]`);
  const first = await send('', ['POST', '/kv/batch', padded]);
  for (const prefix of ['/result-of', ''])
    expect((await send(prefix, ['POST', '/kv/batch', compact])).body).toBe(first.body);
});

it('a write whose ticket was rejected is applied without it', async () => {
  expect((await send('/namespaces/exact', PUT, `${ID}.5.old`)).json().parameter).toBe('write-id');
  expect((await send('/namespaces/exact', PUT)).statusCode).toBe(201);
});
