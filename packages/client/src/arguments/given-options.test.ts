import { afterEach, beforeEach, describe, expect, it, type MockInstance, vi } from 'vitest';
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
let warn: MockInstance<typeof console.warn>;
beforeEach(() => {
  sent = [];
  warn = vi.spyOn(console, 'warn').mockImplementation(() => {});
});
afterEach(() => warn.mockRestore());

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
      ['changes', 'a', 0],
      ['restoreNamespace', 'a', 'id'],
      ['changeLayout', {}, 1],
    ],
  );

describe('an option that nobody knows', () => {
  it('warns once in every method, and the request is sent', async () => {
    const calls = [...ABOUT_KEYS, ...LASTING, ...ABOUT_THE_CLUSTER];
    const methods = [MeridianClient, ClusterClient].flatMap(({ prototype }) => Object.getOwnPropertyNames(prototype));
    expect(calls.map(([method]) => method).sort()).toEqual(
      methods.filter((name) => !['constructor', 'endpoint', 'session', 'withSession', 'close'].includes(name)).sort(),
    );
    for (const [at, [method, ...before]] of calls.entries()) {
      for (let times = 0; times < 2; times++) {
        sent = [];
        // The one response does not fit all calls about the cluster.
        await call(method, ...before, { [`colour${at}`]: 'secret' }).catch((error: unknown) =>
          expect(error).toMatchObject({ code: 'NOT_MERIDIAN' }),
        );
        expect(sent, method).not.toEqual([]);
      }
      expect(warn.mock.calls.splice(0), method).toEqual([
        [`Meridian: \`${method}\` ignores the option \`colour${at}\`.`],
      ]);
    }
  });

  it('warns in the function Object() { [native code] }, with the right option if there is one', () => {
    const options = { endpoint: 'http://a', commandTimeout: 5, db: 0 };
    expect(new MeridianClient(options).endpoint).toBe('http://a');
    expect(warn.mock.calls).toEqual([[expect.stringMatching(/`commandTimeout`.*`timeoutMs`/)]]);
  });

  it('warns if its `false` was meant to keep a key from being created', async () => {
    await call('merge', 'k', {}, { create: false });
    await call('put', 'k', 1, { create: false });
    await call('update', 'k', () => 2, { upsert: false });
    expect(warn.mock.calls).toEqual([
      [expect.stringMatching(/`put` ignores `create: false`/)],
      [expect.stringMatching(/`update` ignores `upsert: false`.*`create: false`/)],
    ]);
  });

  it('is no field of a response that is passed back, and no option that is unset', async () => {
    const finding = await client.read('k');
    for (const options of [finding, finding.entry, finding.head, { nx: false, ex: undefined }, null]) {
      await call('put', 'k', 2, options);
      await call('delete', 'k', options);
    }
    await client.update('k', () => 2, { ttlSeconds: 5, merge: () => 1 });
    expect(warn).not.toHaveBeenCalled();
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
    [{ ex: 60, ttlSeconds: 5 }, { ttl: 5 }],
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
    expect(warn).not.toHaveBeenCalled();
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
    ['`increment`', 'batch', counting, { idempotencyKey: 'once' }],
    ['`increment`', 'batchTexts', [], { idempotencyKey: 'once' }],
    ['`ifMatch`', 'batch', counting, { context: 'c' }],
    ['each operation', 'batch', counting, { ttlSeconds: 60 }],
    ['`transact`', 'batch', counting, { atomic: true }],
    ['in an operation', 'transact', counting, { ifMatch: 'v1.1' }],
    ['`transaction`', 'transact', () => {}],
    ['`transact`', 'transaction', counting],
    ['`retryForMs`', 'transaction', () => {}, { maxAttempts: 1 }],
    ['`retryForMs`', 'transaction', () => {}, { retryForMs: -1 }],
    ['`tx.get`', 'transaction', (tx: Transaction) => tx.put('k', 1, { ifMatch: 'v1.1' } as never)],
    ['whole transaction', 'transaction', (tx: Transaction) => tx.put('k', 1, { namespace: 'other' } as never)],
    ['`create`', 'put', 'k', 1, { nx: true }],
    ["ifMatch: '*'", 'put', 'k', 1, { XX: true }],
    ['`update`', 'put', 'k', 1, { keepTtl: true }],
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
    ['ttlSeconds: 60', 'put', 'k', 1, 'EX', 60],
    ['ttlSeconds: 60', 'create', 'k', 1, 60],
    ['`ttlSeconds`', 'increment', 'k', 1, { exat: IN_2100_MS / 1_000 }],
    ['`ttlSeconds`', 'merge', 'k', {}, { expiresAt: '2100-01-01T00:00:00Z' }],
    ['`create: true`', 'merge', 'k', {}, { upsert: true }],
    ['combines siblings', 'update', 'k', () => 2, { merge: true }],
    ['`merge`', 'update', 'k', { a: 1 }],
    ['second argument', 'touch', 'k', 60, { ttlSeconds: 60 }],
    ['`namespace`', 'get', 'k', { db: 2 }],
    ['promise', 'get', 'k', () => {}],
    ['`batch`', 'delete', 'a', 'b'],
    ['`deletePrefix`', 'delete', 'k', { dryRun: true }],
    ['`dryRun`', 'deletePrefix', 'k', { dry_run: true }],
    ['`list`', 'deletePrefix', 'k', { limit: 10 }],
    ['`list`', 'deletePrefix', 'k', { conflicts: true }],
    ['must be a string', 'deletePrefix', null],
    ['`prefix`', 'list', { match: 'user:*' }],
    ['`prefix`', 'list', { prefx: 'user:' }],
    ['`prefix`', 'list', {}, { match: 'user:*' }],
    ["prefix: 'user:'", 'list', 'user:'],
    ['must be a string', 'list', { prefix: ['users', 7] }],
    ['whole number', 'list', { maxItems: -1 }],
    ['media type', 'putRaw', 'k', BYTES, { ttlSeconds: 60 }],
    ['bytes', 'createRaw', 'k', { a: 1 }, 'image/png'],
    ['`planLayout`', 'changeLayout', {}, 1, { dryRun: true }],
    ['`ttlSeconds`', 'createToken', 'shop', { roles: [], expires: '90d' }],
    ['`publicKey`', 'startBackup', '/backups', { public_key: 'age1' }],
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
    [{ tls: {} }, 'https://'],
    [{ ttlSeconds: 60 }, '`defaultTtl`'],
    [{ endpoints: 'http://b' }, 'array'],
  ])('is rejected by the function Object() { [native code] }: %j', (options, advice) => {
    const construct = () => new MeridianClient({ endpoint: 'http://a', ...options } as never);
    expect(construct).toThrow(TypeError);
    expect(construct).toThrow(advice);
  });

  it('is harmless in a read, which only warns', async () => {
    await call('batch', [{ op: 'get', key: 'k' }], { idempotencyKey: 'once' });
    await call('get', 'k', 'json');
    expect([sent.length, warn.mock.calls.length]).toEqual([2, 2]);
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

  it('yield all keys with a limit in the range, and warn once of that', async () => {
    for (let times = 0; times < 2; times++) expect(await call('list', { limit: 2 })).toEqual(KEYS);
    expect(warn.mock.calls).toEqual([[expect.stringContaining('`maxItems`')]]);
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
