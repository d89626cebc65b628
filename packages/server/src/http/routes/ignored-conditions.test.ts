import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { JSON_HEADERS, openHttp } from '../http.testing.ts';

interface Operation {
  readonly operationId: string;
  readonly parameters?: readonly { readonly name: string; readonly in: string; readonly example?: string }[];
  readonly requestBody?: { readonly content: Readonly<Record<string, { readonly example?: unknown }>> };
}

const opened = await openHttp({ withWan: true });
beforeEach(() => opened.reset());
afterAll(() => opened.http.stop(0));

const CONDITIONS = {
  'If-Match': '"v9.1"',
  'If-None-Match': '*',
  'If-Unmodified-Since': 'Thu, 01 Jan 1970 00:00:00 GMT',
  'Meridian-Context': 'seen',
  'Meridian-Overlap': 'refuse',
  'Idempotency-Key': 'once',
};
const OF_KEY = ['If-Match', 'If-None-Match', 'Meridian-Context', 'Meridian-Overlap', 'Idempotency-Key'];
/** The calls that take more than a needless `Idempotency-Key`, or not even that. */
const TAKEN: Readonly<Record<string, readonly string[]>> = {
  putValue: OF_KEY,
  patchValue: OF_KEY,
  deleteValue: OF_KEY,
  createValue: OF_KEY,
  transaction: ['Meridian-Overlap', 'Idempotency-Key'],
  putNamespace: ['If-None-Match', 'Idempotency-Key'],
  putLayout: ['If-Match', 'Idempotency-Key'],
  batch: [],
  deletePrefix: [],
  restoreFromLedger: [],
  sendTestAlert: [],
  createToken: [],
  prepareRestore: [],
  reportDeletion: [],
};

/** Each call that writes, with its example from the description of the API. */
const { paths } = (await opened.call('GET', '/openapi.json')).json<{
  paths: Record<string, Record<string, Operation>>;
}>();
const WRITES = Object.entries(paths).flatMap(([path, methods]) =>
  Object.entries(methods)
    .filter(([method]) => !['get', 'head', 'options'].includes(method))
    .map(([method, { operationId, parameters = [], requestBody }]) => {
      const exampleOf = (name: string) => parameters.find((one) => one.name === name)?.example;
      const query = exampleOf('prefix') === undefined ? '' : '?prefix=a';
      const url = path.replaceAll(/\{(\w+)\}/g, (_all, name: string) => String(exampleOf(name))) + query;
      const payload = JSON.stringify(requestBody?.content['application/json']?.example ?? {});
      return { id: operationId, method: method.toUpperCase(), url, payload };
    }),
);

async function respondTo(method: string, url: string, headers: Record<string, string>, payload = '{}') {
  const response = await opened.call(method, url, { headers: { ...JSON_HEADERS, ...headers }, payload });
  return { ...(response.body === '' ? {} : response.json()), status: response.statusCode };
}

describe.each(WRITES)('$id', ({ id, method, url, payload }) => {
  it('rejects a dry run in a header, and each condition that it does not take', async () => {
    const taken: string[] = [];
    for (const [name, value] of Object.entries(CONDITIONS)) {
      // The dry run is checked last, and keeps the call from running.
      const { status, parameter } = await respondTo(
        method,
        url,
        { [name]: value, 'Meridian-Dry-Run': 'true' },
        payload,
      );
      expect([status, parameter]).toEqual([400, expect.toBeOneOf([name, 'dryRun'])]);
      if (parameter !== name) taken.push(name);
    }
    expect(taken).toEqual(TAKEN[id.replace('InNamespace', '')] ?? ['Idempotency-Key']);
  });

  it('does not succeed with an `If-Match` that cannot hold, or with a dry run in the query or body', async () => {
    const codeOf = async (...request: Parameters<typeof respondTo>) => (await respondTo(...request)).code;
    expect(await codeOf(method, url, { 'If-Match': id === 'putLayout' ? '"9"' : '"v9.1"' }, payload)).toMatch(
      /^(INVALID_PARAMETER|CONDITION_|LAYOUT_CONFLICT)/,
    );
    expect(await codeOf(method, `${url}${url.includes('?') ? '&' : '?'}dry_run=true`, {}, payload)).toBe(
      'INVALID_PARAMETER',
    );
    const withDryRun = JSON.stringify({ ...JSON.parse(payload), dry_run: true });
    expect(await codeOf(method, url, id === 'putLayout' ? { 'If-Match': '"1"' } : {}, withDryRun)).toBe('INVALID_BODY');
  });
});

it('finds the calls that write', () => {
  expect(WRITES.map(({ id }) => id)).toEqual(expect.arrayContaining(Object.keys(TAKEN)));
});

it('creates a namespace with `If-None-Match: *` only once', async () => {
  const create = (name: string, tags: string, defaultTtl: number) =>
    respondTo('PUT', `/namespaces/${name}`, { 'If-None-Match': tags }, JSON.stringify({ defaultTtl }));
  expect(await create('acme', '"v1.1"', 1)).toMatchObject({ status: 400, parameter: 'If-None-Match' });
  expect(await create('acme', '*', 2)).toMatchObject({ status: 201 });
  for (const name of ['acme', 'default'])
    expect(await create(name, '*', 3)).toMatchObject({ status: 412, code: 'CONDITION_FAILED' });
  expect((await opened.call('GET', '/namespaces/acme')).json().defaultTtl).toBe(2);
});

it.each([
  ['PUT', '/namespaces/acme', { 'If-None-Match': '*' }],
  ['DELETE', '/kv/?prefix=a&limit=1', {}],
  ['DELETE', '/kv/?prefix=a', {}],
])('rejects an idempotency key for %s %s %j, whose repeat would differ', async (method, url, more) => {
  await opened.put('/kv/a', { value: 1 });
  const response = await respondTo(method, url, { ...more, 'Idempotency-Key': 'once' });
  expect(response).toMatchObject({ status: 400, code: 'INVALID_PARAMETER', parameter: 'Idempotency-Key' });
  expect((await opened.call('GET', '/kv/a')).json().value).toBe(1);
  expect((await opened.call('GET', '/namespaces/acme')).statusCode).toBe(404);
});

it('accepts an idempotency key for the dry run of a prefix deletion', async () => {
  expect((await respondTo('DELETE', '/kv/?prefix=a&dryRun=true', { 'Idempotency-Key': 'once' })).status).toBe(200);
});

it('lets headers pass that ask for nothing', async () => {
  const headers = { 'Meridian-Overlap': 'keep', 'Meridian-Dry-Run': 'false', 'Idempotency-Key': 'once' };
  expect((await respondTo('PUT', '/namespaces/acme', headers, '{"mode":"strong"}')).status).toBe(201);
  await opened.put('/namespaces/acme/kv/a', { value: 1 });
  const both = { 'If-Match': '*', 'If-Unmodified-Since': CONDITIONS['If-Unmodified-Since'] };
  expect((await respondTo('DELETE', '/namespaces/acme/kv/a', both)).status).toBe(204);
});
