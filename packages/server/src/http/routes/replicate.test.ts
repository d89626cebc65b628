import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { PortableRecord } from '../../node/service/replication.ts';
import { TWO_REGIONS } from '../../node/simulated-node.testing.ts';
import { JSON_HEADERS, type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp({ cluster: { regions: TWO_REGIONS } });
});
beforeEach(() => opened.reset());

const post = (url: string, body?: unknown) =>
  opened.call(
    'POST',
    url,
    body === undefined
      ? {}
      : { headers: JSON_HEADERS, payload: typeof body === 'string' ? body : JSON.stringify(body) },
  );

const sibling = {
  store: 'eu-central-1.abcd',
  sequence: 4,
  timeMs: 1_700_000_000_000,
  body: 'MQ==',
  contentType: 'application/json',
  expiresAtMs: null,
};
const record = { namespace: 'default', key: 'a', vector: { 'eu-central-1.abcd': 4 }, siblings: [sibling] };
const withSibling = (change: object) => ({ ...record, siblings: [{ ...sibling, ...change }] });

describe('POST /replicate/', () => {
  it('passes records to the service', async () => {
    const tombstone = { ...withSibling({ body: null, contentType: '' }), key: 'b' };
    const response = await post('/replicate', { records: [record, tombstone] });
    expect([response.statusCode, response.json()]).toEqual([200, { applied: 2, ignored: 0, concurrent: 0 }]);
    const [received] = opened.node.argumentsOf('recordImport.importRecords')[0] ?? [];
    expect(JSON.parse(JSON.stringify(received))).toEqual([record, tombstone]);
  });

  it('accepts records from /replicate/changes', async () => {
    const { store, upTo: since } = (await opened.call('GET', '/replicate/changes')).json();
    for (const key of ['a', 'b']) await post('/replicate/', { records: [{ ...record, key }] });
    const page = (await opened.call('GET', `/replicate/changes?since=${since}&limit=1`)).json();
    expect(store).toMatch(/^us-east-1\.\w+$/);
    expect(page).toMatchObject({
      store,
      upTo: since + 1,
      isComplete: false,
      changes: [{ sequence: since + 1, record }],
    });
    expect(
      (await post('/replicate/', { records: page.changes.map((change: { record: unknown }) => change.record) }))
        .statusCode,
    ).toBe(200);
    expect((await opened.call('GET', '/replicate/changes/')).json().isComplete).toBe(true);
  });

  it.each([
    [{ ...record, key: '' }, 'INVALID_KEY'],
    [{ ...record, namespace: '' }, 'INVALID_BODY'],
    [{ ...record, vector: { 'eu-central-1.abcd': 3 } }, 'INVALID_BODY'],
    [{ ...record, vector: { 'eu-central-1.abcd': 0 } }, 'INVALID_BODY'],
    [{ ...record, vector: { 'eu-central-1.abcd': 1.5 } }, 'INVALID_BODY'],
    [{ ...record, vector: { 'eu-central-1.abcd': 2 ** 53 } }, 'INVALID_BODY'],
    [{ ...record, vector: { 'a b c': 4 } }, 'INVALID_BODY'],
    [{ ...record, vector: {} }, 'INVALID_BODY'],
    [{ ...record, more: 1 }, 'INVALID_BODY'],
    [withSibling({ store: 'eu' }), 'INVALID_BODY'],
    [withSibling({ sequence: 5 }), 'INVALID_BODY'],
    [withSibling({ sequence: '4' }), 'INVALID_BODY'],
    [withSibling({ timeMs: 2 ** 48 }), 'INVALID_BODY'],
    [withSibling({ body: 'MQ' }), 'INVALID_BODY'],
    [withSibling({ body: 'not base64' }), 'INVALID_BODY'],
    [withSibling({ body: Buffer.from('{"a":').toString('base64') }), 'INVALID_BODY'],
    [withSibling({ contentType: 'a\nb' }), 'INVALID_BODY'],
    [withSibling({ store: '__proto__' }), 'INVALID_BODY'],
    ['record', 'INVALID_BODY'],
  ])('rejects %j', async (bad, code) => {
    expect((await post('/replicate/', { records: [record, bad] })).json().code).toBe(code);
    expect(opened.node.namesOfCalls).toEqual([]);
  });

  it.each([
    [
      { ...record, more: 1 },
      '"records.1" has the unknown field "more". Its fields are: namespace, key, stored, vector, siblings, ledger.',
    ],
    [{ ...record, vector: undefined }, '"records.1" has no "vector".'],
    [
      withSibling({ sequence: 'x' }),
      '"records.1.siblings.0.sequence" must be a whole number from 1 to 9007199254740991, not a string.',
    ],
    [withSibling({ sequence: 5 }), `"records.1" has a sibling with a higher sequence than the record's vector.`],
    [5, '"records.1" must be a JSON object.'],
  ])('says what is wrong in %j', async (bad, detail) => {
    expect((await post('/replicate/', { records: [record, bad] })).json().detail).toContain(detail);
  });

  it.each([
    [{ key: 'a', value: 1 }],
    [{ region: 'eu-central' }],
    [{ data: { a: 1 } }],
    [[{ key: 'a', value: 1 }]],
    [{ records: { a: 1 } }],
    [{ records: ['a'] }],
    [{ records: [{ key: 'a' }] }],
    [{ records: [{ key: 'a', value: 1 }] }],
  ])('gives the made-up body %j the advice that an empty one gets', async (guessed) => {
    const { detail: advice } = (await post('/replicate/', {})).json();
    expect(advice).toContain('POST /kv/batch');
    const problem = { status: 400, code: 'INVALID_BODY', detail: expect.stringContaining(advice) };
    expect((await post('/replicate/', guessed)).json()).toMatchObject(problem);
  });

  it('accepts a record that was changed in place, unless it is corrupt', async () => {
    const { upTo: since } = (await opened.call('GET', '/replicate/changes')).json();
    await opened.call('PATCH', '/kv/cart', { headers: JSON_HEADERS, payload: '{"increment":{"tea":2}}' });
    const { changes } = (await opened.call('GET', `/replicate/changes?since=${since}`)).json();
    const listed = changes.at(-1)?.record as PortableRecord;
    expect(listed.siblings.map(({ body }) => atob(body ?? ''))).toEqual(['{"tea":2}']);
    expect((await post('/replicate/', { records: [listed] })).json()).toMatchObject({ ignored: 1 });
    const corrupt = { ...listed, stored: btoa(atob(listed.stored ?? '').replace('j"tea"', 'j"tea,')) };
    expect((await post('/replicate/', { records: [corrupt] })).json()).toMatchObject({ code: 'INVALID_BODY' });
  });

  it('accepts at most 1,000 records', async () => {
    const records = (count: number) => ({
      records: Array.from({ length: count }, (_, at) => ({ ...record, key: `k${at}` })),
    });
    expect((await post('/replicate/', records(1000))).json().applied).toBe(1000);
    expect((await post('/replicate/', records(1001))).json().code).toBe('INVALID_BODY');
  });
});

describe('POST /replicate/sync', () => {
  it('accepts a region, a namespace, both or neither', async () => {
    for (const body of [undefined, {}, { region: 'eu-central' }, { namespace: 'default' }]) {
      const response = await post('/replicate/sync/', body);
      expect([response.statusCode, response.json().partitionsCompared]).toEqual([200, 1024]);
    }
    expect(opened.node.argumentsOf('storeComparison.compareRegions').map((sent) => sent.slice(0, 2))).toEqual([
      [undefined, undefined],
      [undefined, undefined],
      ['eu-central', undefined],
      [undefined, 'default'],
    ]);
  });

  it('rejects an unknown region', async () => {
    expect((await post('/replicate/sync', { region: 'moon' })).json()).toMatchObject({
      code: 'INVALID_BODY',
      regions: ['us-east', 'eu-central'],
    });
    expect((await post('/replicate/sync', 'null')).json().code).toBe('INVALID_BODY');
  });
});

describe('GET /replicate/changes', () => {
  it.each(['since=-1', 'since=x', 'limit=0', 'limit=1001', 'since=9007199254740992', 'after=1'])(
    'rejects %s',
    async (query) => {
      expect((await opened.call('GET', `/replicate/changes?${query}`)).json().code).toBe('INVALID_PARAMETER');
    },
  );

  it('rejects an unknown namespace', async () => {
    expect((await opened.call('GET', '/replicate/changes?namespace=none')).json().code).toBe('NAMESPACE_NOT_FOUND');
  });
});
