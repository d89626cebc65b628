import { beforeEach, describe, expect, it } from 'vitest';
import { inUsualForm } from '../../../../test/support/usual-form.ts';
import type { Transaction } from '../api/transaction-types.ts';
import { MeridianClient } from '../client.ts';
import { ClusterClient } from '../cluster-client.ts';

/** The client as plain JavaScript sees it. */
type Untyped = Record<keyof MeridianClient, (...given: unknown[]) => Promise<unknown>>;
type Call = readonly [method: keyof MeridianClient, ...given: unknown[]];

const KEYS = ['a', 'b', 'c', 'd', 'e'];
const BYTES = new Uint8Array([1, 2]);
const IN_2100_MS = Date.UTC(2100, 0);
const IN_2100 = '2100-01-01T00:00:00.000Z';

let sent: { readonly url: URL; readonly body: string }[];
beforeEach(() => {
  sent = [];
});

/** One response that fits most calls. Its page has some of `KEYS`, and its cursor is the index of the next. */
const fetch: typeof globalThis.fetch = async (input, { body } = {}) => {
  const url = new URL(input as string);
  sent.push({ url, body: typeof body === 'string' ? body : new TextDecoder().decode(body as Uint8Array) });
  const from = Number(url.searchParams.get('cursor') ?? 0);
  const to = from + Number(url.searchParams.get('limit') ?? 100);
  const page = { items: KEYS.slice(from, to).map((key) => ({ key })), cursor: to < KEYS.length ? `${to}` : undefined };
  const others = { context: 'c', results: [], deleted: 0, token: 't', preferenceList: [], replicas: [] };
  const entry = { key: 'k', value: 1, context: 'c', time: IN_2100, region: 'us', conflict: false, expiresAt: null };
  const response = url.pathname.endsWith('/kv/k') ? entry : { value: 1, ...page, ...others };
  return Response.json(response, { headers: { 'meridian-region': 'us', 'meridian-context': 'c', etag: '"v1.1"' } });
};
const client = new MeridianClient({ endpoint: 'http://a', fetch });

async function call(...[method, ...given]: Call): Promise<unknown> {
  const result: unknown = await (client as unknown as Untyped)[method](...given);
  if (method !== 'list' && method !== 'watch') return result;
  const keys: string[] = [];
  for await (const { key } of result as AsyncIterable<{ key: string }>) keys.push(key);
  return keys;
}
const lastBody = (): unknown => JSON.parse(sent.at(-1)?.body ?? '');

/** The arguments before the options. */
const STORING: readonly Call[] = [
  ['put', 'k', 1],
  ['putText', 'k', '1'],
  ['putRaw', 'k', BYTES, 'application/json'],
  ['create', 'k', 1],
  ['createText', 'k', '1'],
  ['createRaw', 'k', BYTES, 'image/png'],
  ['update', 'k', () => 2],
];
const ABOUT_KEYS: readonly Call[] = [
  ...STORING,
  ['get', 'k'],
  ['getMany', ['k']],
  ['read', 'k'],
  ['getRaw', 'k'],
  ['increment', 'k', 1],
  ['touch', 'k', 60],
  ['merge', 'k', {}],
  ['delete', 'k'],
  ['deletePrefix', 'k'],
  ['list', {}],
  ['listPage', {}, undefined],
  ['batch', [{ op: 'put', key: 'k', value: 1 }]],
  ['batchTexts', []],
  ['transact', [{ op: 'put', key: 'k', value: 1 }]],
  ['transaction', (tx: Transaction) => tx.put('k', 1)],
  ['ledger', 'k'],
  ['restore', 'k', 'id'],
  ['ring', 'k'],
  ['inspectKey', 'k'],
];
const LASTING: readonly Call[] = [
  ['watch', 'k'],
  ['mirror', 'k'],
  ['lock', 'k', () => 1],
];
const ABOUT_THE_CLUSTER: readonly Call[] = [
  ...(['namespaces', 'droppedNamespaces', 'health', 'regions', 'slowRequests', 'grants', 'tokens', 'roles'] as const),
  ...([
    'metricsSummary',
    'busiestKeys',
    'rings',
    'machine',
    'erasure',
    'sendTestAlert',
    'acceptLoss',
    'disputes',
    'startAlone',
  ] as const),
  ...(['upgradeStatus', 'finishUpgrade', 'layout', 'layoutChange', 'metrics', 'history', 'backups'] as const),
]
  .map((method): Call => [method])
  .concat(
    (['namespace', 'dropNamespace', 'createToken', 'revokeToken', 'deleteRole'] as const).map((one) => [one, 'a']),
    (['keepRows', 'dropRestored'] as const).map((one) => [one, 'a']),
    [['previewDropRestored', 'a', 'b']],
    (['retireStore', 'refillStore', 'beginErasure', 'steerLayoutChange', 'startBackup'] as const).map((one) => [
      one,
      'a',
    ]),
    (['planLayout', 'restoreAccess', 'wan', 'replicate', 'sync'] as const).map((one) => [one, {}]),
    (['createNamespace', 'putNamespace', 'putRole', 'prepareRestore', 'restoreRecords'] as const).map((one) => [
      one,
      'a',
      [],
    ]),
    [
      ['isReady', 1_000],
      ['namespaceId', 'a'],
      ['nodeRegion', 'a'],
      ['reportDeletion', 'a', 'b', 1],
      ['changes', 'a', 0],
      ['restoreNamespace', 'a', 'id'],
      ['changeLayout', {}, 1],
    ],
  );

describe('an option that nobody knows', () => {
  it('is rejected by every method, before anything is sent', async () => {
    const calls = [...ABOUT_KEYS, ...LASTING, ...ABOUT_THE_CLUSTER];
    const methods = [MeridianClient, ClusterClient].flatMap(({ prototype }) => Object.getOwnPropertyNames(prototype));
    expect(calls.map(([method]) => method).sort()).toEqual(
      methods
        .filter(
          (name) => !['constructor', 'endpoint', 'session', 'withSession', 'withNamespace', 'close'].includes(name),
        )
        .sort(),
    );
    for (const [method, ...before] of calls)
      for (const colour of ['secret', false, null])
        await expect(call(method, ...before, { colour }), method).rejects.toMatchObject({
          code: 'INVALID_PARAMETER',
          detail: expect.stringContaining(`\`${method}\` has no option \`colour\`.`),
        });
    expect(sent).toEqual([]);
  });

  it('is rejected with a list of the valid ones, and without its value', async () => {
    await expect(call('ledger', 'k', { namepsace: 'secret' })).rejects.toHaveProperty(
      'detail',
      '`ledger` has no option `namepsace`. Its options are `consistency`, `namespace`, `signal`, `timeoutMs`.',
    );
  });

  it('is no field of a result that is passed back, and no option that is undefined', async () => {
    const [finding, written] = [await client.read('k'), await client.put('k', 1)];
    for (const options of [finding, finding.head, written, { nx: undefined }, null]) {
      await call('put', 'k', 2, options);
      await call('delete', 'k', options);
    }
    expect(sent).toHaveLength(12);
  });
});

it.for(ABOUT_KEYS)('%s works in the namespace of its options', async ([method, ...before]) => {
  await call(method, ...before, { namespace: 'exact' });
  expect(sent).not.toEqual([]);
  for (const { url } of sent) expect(url.href).toMatch(/\/namespaces\/exact\/|[?&]namespace=exact/);
});

describe('TTLs as other clients write them', () => {
  it.each([
    [{ expireIn: 59_001 }, { ttl: 60 }],
    [{ expirationTtl: 60 }, { ttl: 60 }],
    [{ ex: 60 }, { ttl: 60 }],
    [{ EX: '60' }, { ttl: 60 }],
    [{ px: 1 }, { ttl: 1 }],
    [{ expiration: IN_2100_MS / 1_000 }, { expiresAt: IN_2100 }],
    [{ exat: IN_2100_MS / 1_000 }, { expiresAt: IN_2100 }],
    [{ pxat: IN_2100_MS }, { expiresAt: IN_2100 }],
    [{ expiresAt: IN_2100 }, { expiresAt: IN_2100 }],
  ])('%j is sent as %j', async (options, fields) => {
    for (const [method, ...before] of STORING) {
      await call(method, ...before, options);
      expect(lastBody(), method).toMatchObject(fields);
    }
    await call('batch', [{ op: 'put', key: 'k', value: 1, ...options }]);
    expect(lastBody()).toEqual({ operations: [{ op: 'put', key: 'k', value: 1, ...fields }] });
  });

  it('also hold for counters, bytes and tokens', async () => {
    await call('increment', 'k', 1, { ex: 60 });
    expect(lastBody()).toEqual({ increment: 1, ttl: 60 });
    await call('batch', [{ op: 'touch', key: 'k', ttlSeconds: 60 }]);
    expect(lastBody()).toEqual({ operations: [{ op: 'touch', key: 'k', ttl: 60 }] });
    await call('putRaw', 'k', BYTES, 'image/png', { ex: 60 });
    expect(sent.at(-1)?.url.search).toBe('?ttl=60&method=PUT');
    await call('putRaw', 'k', BYTES, 'image/png', { pxat: IN_2100_MS });
    expect(lastBody()).toMatchObject({ value: 'AQI=', contentType: 'image/png', expiresAt: IN_2100 });
    await call('createToken', 'shop', { roles: ['reader'], ttl: 60 });
    expect(lastBody()).toMatchObject({ ttl: 60 });
  });
});

describe('what would change the outcome if it were ignored', () => {
  const counting = [{ op: 'increment', key: 'k' }];
  it.each<[string, ...Call]>([
    ['no option `idempotencyKey`', 'batch', counting, { idempotencyKey: 'once' }],
    ['no option `idempotencyKey`', 'batchTexts', [], { idempotencyKey: 'once' }],
    ['no option `context`', 'batch', counting, { context: 'c' }],
    ['no option `ttlSeconds`', 'batch', counting, { ttlSeconds: 60 }],
    ['no option `atomic`', 'batch', counting, { atomic: true }],
    ['no option `ifMatch`', 'transact', counting, { ifMatch: 'v1.1' }],
    ['`transaction`', 'transact', () => {}],
    ['`transact`', 'transaction', counting],
    ['`retryForMs`', 'transaction', () => {}, { maxAttempts: 1 }],
    ['`retryForMs`', 'transaction', () => {}, { retryForMs: -1 }],
    ['no option `ifMatch`', 'transaction', (tx: Transaction) => tx.put('k', 1, { ifMatch: 'v1.1' } as never)],
    ['no option `namespace`', 'transaction', (tx: Transaction) => tx.put('k', 1, { namespace: 'other' } as never)],
    ['no option `nx`', 'put', 'k', 1, { nx: true }],
    ['`ifMatch`', 'put', 'k', 1, { XX: true }],
    ['no option `keepTtl`', 'put', 'k', 1, { keepTtl: true }],
    ['`ifMatch`', 'put', 'k', 1, { versionstamp: null }],
    ['`ifMatch`', 'delete', 'k', { etag: '"1"' }],
    ['`ifMatch`', 'put', 'k', 1, { if_match: '"1"' }],
    ['`ttlSeconds`', 'put', 'k', 1, { expiresIn: 60 }],
    ['`ttlSeconds`', 'put', 'k', 1, { ttlInSeconds: 60 }],
    ['`ttlSeconds`', 'put', 'k', 1, { timeToLive: 60 }],
    ['`ttlSeconds`', 'put', 'k', 1, { exp: 60 }],
    ['`ttlSeconds`', 'put', 'k', 1, { lease: 60 }],
    ['`ttlSeconds`', 'put', 'k', 1, { validUntil: 60 }],
    ['the amount', 'increment', 'k', { namespace: 'exact' }],
    ['the amount', 'increment', 'k', { ttlSeconds: 60 }],
    ['`ttlSeconds`', 'put', 'k', 1, { ex: 0 }],
    ['`ttlSeconds`', 'put', 'k', 1, { expiration: { type: 'EX', value: 60 } }],
    ['`ttlSeconds`', 'put', 'k', 1, 'EX', 60],
    ['`ttlSeconds`', 'create', 'k', 1, 60],
    ['`ttlSeconds`', 'increment', 'k', 1, { exat: IN_2100_MS / 1_000 }],
    ['`ttlSeconds`', 'merge', 'k', {}, { expiresAt: '2100-01-01T00:00:00Z' }],
    ['`create`', 'merge', 'k', {}, { upsert: true }],
    ['combines siblings', 'update', 'k', () => 2, { merge: true }],
    ['`merge`', 'update', 'k', { a: 1 }],
    ['no option `ttlSeconds`', 'touch', 'k', 60, { ttlSeconds: 60 }],
    ['`namespace`', 'get', 'k', { db: 2 }],
    ['promise', 'get', 'k', () => {}],
    ['as an object', 'delete', 'a', 'b'],
    ['no option `dryRun`', 'delete', 'k', { dryRun: true }],
    ['`dryRun`', 'deletePrefix', 'k', { dry_run: true }],
    ['no option `limit`', 'deletePrefix', 'k', { limit: 10 }],
    ['no option `conflicts`', 'deletePrefix', 'k', { conflicts: true }],
    ['must be a string', 'deletePrefix', null],
    ['`prefix`', 'list', { match: 'user:*' }],
    ['`prefix`', 'list', { prefx: 'user:' }],
    ['`prefix`', 'list', {}, { match: 'user:*' }],
    ["prefix: 'user:'", 'list', 'user:'],
    ['must be a string', 'list', { prefix: ['users', 7] }],
    ['whole number', 'list', { maxItems: -1 }],
    ['media type', 'putRaw', 'k', BYTES, { ttlSeconds: 60 }],
    ['bytes', 'createRaw', 'k', { a: 1 }, 'image/png'],
    ['no option `dryRun`', 'changeLayout', {}, 1, { dryRun: true }],
    ['`ttlSeconds`', 'createToken', 'shop', { roles: [], expires: '90d' }],
    ['`publicKey`', 'startBackup', '/backups', { public_key: 'age1' }],
    ['no option `create`', 'put', 'k', 1, { create: false }],
    ['no option `overwrite`', 'put', 'k', 1, { overwrite: false }],
    ['`min`', 'increment', 'k', -1, { minimum: 0 }],
    ['no option `ttlSeconds`', 'delete', 'k', { ttlSeconds: 60 }],
    ['no option `version`', 'put', 'k', 1, { version: 3 }],
    ['no option `version`', 'put', 'k', 1, { version: 3, context: undefined }],
    ['no option `expiresAt`', 'merge', 'k', {}, { context: 'c', expiresAt: IN_2100 }],
    [
      'It has no options',
      'transaction',
      (tx: Transaction) => (tx as unknown as Untyped).get('k', { namespace: 'other' }),
    ],
    ['as an object', 'get', 'k', 'json'],
    ['`maxItems`', 'list', { limit: 10 }],
    ['not a pattern', 'watch', 'user:*'],
  ])('is rejected with %s in the advice: %s %j %j %j', async (advice, ...given) => {
    await expect(call(...given)).rejects.toMatchObject({
      code: 'INVALID_PARAMETER',
      retry: 'fix',
      detail: expect.stringContaining(advice),
    });
    expect(sent).toEqual([]);
  });

  it.each([
    [{ keyPrefix: 'shop:' }, '`namespace`'],
    [{ db: 2 }, '`namespace`'],
    [{ nameSpace: 'shop' }, '`namespace`'],
    [{ tls: {} }, '`ca`'],
    [{ ttlSeconds: 60 }, 'no option `ttlSeconds`'],
    [{ endpoints: 'http://b' }, 'array'],
  ])('is rejected by the constructor: %j', (options, advice) => {
    const construct = () => new MeridianClient({ endpoint: 'http://a', ...options } as never);
    expect(construct).toThrow(TypeError);
    expect(construct).toThrow(advice);
  });
});

describe('listings', () => {
  const limits = () => sent.map(({ url }) => url.searchParams.get('limit'));

  it('go on at a cursor, wherever it is given', async () => {
    const page = { items: [{ key: 'c' }, { key: 'd' }], cursor: '4' };
    expect(await call('listPage', { limit: 2, cursor: '2' })).toMatchObject(page);
    expect(await call('listPage', {}, { limit: 2, cursor: '2' })).toMatchObject(page);
    expect(await call('listPage', { count: 2, cursor: '0' }, '2')).toMatchObject(page);
    expect(await call('list', { pageSize: 2, cursor: '2' })).toEqual(['c', 'd', 'e']);
  });

  it('take null for nothing, and options in either argument', async () => {
    await call('listPage', { prefix: null, cursor: null, consistency: 'quorum' }, null, { reverse: true });
    expect(Object.fromEntries(sent[0]?.url.searchParams ?? [])).toEqual({ consistency: 'quorum', reverse: 'true' });
  });

  it('stop at maxItems, and ask for no more than that', async () => {
    expect(await call('list', { maxItems: 3, pageSize: 2 })).toEqual(['a', 'b', 'c']);
    expect(await call('list', { maxItems: 0 })).toEqual([]);
    expect(limits()).toEqual(['2', '1']);
  });

  it("stop at a limit in the second argument, as Deno's do", async () => {
    expect(await call('list', {}, { limit: 3, batchSize: 2 })).toEqual(['a', 'b', 'c']);
  });
});

it('stores the bytes of a buffer, a view, a blob or a text as raw values', async () => {
  for (const bytes of [BYTES.buffer, new DataView(BYTES.buffer), new Blob([BYTES]), '\u0001\u0002']) {
    await call('createRaw', 'k', bytes, 'image/png');
    expect(lastBody()).toMatchObject({ value: 'AQI=' });
  }
});

it('does not repeat an update whose own condition has failed', async () => {
  const methods: unknown[] = [];
  const rejecting = new MeridianClient({
    endpoint: 'http://a',
    fetch: inUsualForm(async (input, init) => {
      methods.push(init?.method);
      return init?.method === 'PUT' ? Response.json({ code: 'CONDITION_FAILED' }, { status: 412 }) : fetch(input, init);
    }),
  });
  await expect(rejecting.update('k', () => 2, { ifMatch: '"0"' } as never)).rejects.toMatchObject({ status: 412 });
  expect(methods).toEqual(['GET', 'PUT']);
});

it('creates a value with the media type of its options', async () => {
  await call('create', 'k', 'hi', { contentType: 'text/plain' });
  expect(lastBody()).toMatchObject({ value: btoa('hi'), contentType: 'text/plain' });
});
