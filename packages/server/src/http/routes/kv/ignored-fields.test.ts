import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, openHttp } from '../../http.testing.ts';

const BANK = '/namespaces/bank';
const opened = await openHttp();
const { port } = await opened.http.listen('127.0.0.1', 0);
let read: { readonly version: number; readonly context: string };

beforeEach(async () => {
  await opened.reset();
  await opened.put(BANK, { mode: 'strong' });
  await opened.put(`${BANK}/kv/k`, { value: 1 });
  read = (await opened.call('GET', `${BANK}/kv/k`)).json();
});
afterAll(() => opened.http.stop(0));

async function warningOf(line: string, fields: object, headers: object = {}): Promise<string | null> {
  const [method = '', path] = line.split(' ');
  const write = { key: 'k', value: 2, ...fields };
  const response = await fetch(`http://127.0.0.1:${port}${BANK}${path}`, {
    method,
    headers: { ...JSON_HEADERS, ...headers },
    body: JSON.stringify(method === 'POST' ? { operations: [{ op: 'put', ...write }] } : write),
  });
  expect(response.ok, await response.text()).toBe(true);
  return response.headers.get('meridian-warning');
}

describe.each(['PUT /kv/k', 'DELETE /kv/k', 'POST /kv/batch', 'POST /transaction'])('%s', (line) => {
  // An unknown header sends the request to Node's reader.
  it.each([{}, { 'meridian-unknown': '1' }])('warns of a version without a condition (%j)', async (headers) => {
    expect(await warningOf(line, { version: read.version }, headers)).toContain('If-Match');
  });

  it('does not warn of a version with a context', async () => {
    expect(await warningOf(line, { version: read.version, context: read.context })).toBeNull();
  });

  it('warns of a region, unless it is part of a response that is written back', async () => {
    expect(await warningOf(line, read)).toBeNull();
    await opened.put(`${BANK}/kv/k`, { value: 1 });
    expect(await warningOf(line, { region: 'eu-central' })).toContain('"region"');
  });
});

it('warns of a region when a key is created', async () => {
  const create = (body: object) =>
    opened.call('POST', '/kv/', { headers: JSON_HEADERS, payload: JSON.stringify(body) });
  const guessed = await create({ key: 'new', value: 1, region: 'eu-central' });
  expect([guessed.statusCode, guessed.headers['meridian-warning']]).toEqual([201, expect.stringContaining('"region"')]);
  const copied = await create({ ...(await opened.call('GET', '/kv/new')).json(), key: 'copy' });
  expect([copied.statusCode, copied.headers['meridian-warning']]).toEqual([201, undefined]);
});

it('does not warn with another condition, or without a version', async () => {
  expect(await warningOf('PUT /kv/k', { version: 1 }, { 'if-match': '*' })).toBeNull();
  expect(await warningOf('POST /transaction', { version: 1, ifMatch: '*' })).toBeNull();
  expect(await warningOf('PUT /kv/k', {})).toBeNull();
});
