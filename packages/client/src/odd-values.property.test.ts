// @module-tag ci

import { inspect, isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { inUsualForm } from '../../../test/support/usual-form.ts';
import { MeridianRequestError } from './api/errors.ts';
import { MeridianClient } from './client.ts';
import { ClusterClient } from './cluster-client.ts';
import * as Odd from './odd-values.testing.ts';
import {
  BYTES,
  DATA,
  DURATION,
  FLAG,
  HEADER,
  JSON_TEXT,
  LIMIT,
  NONSENSE,
  NUMBER,
  orNone,
  type Sort,
  steering,
  TEXT,
  TTL,
} from './odd-values.testing.ts';

type Untyped = Record<string, (...given: unknown[]) => unknown>;
/** By their names. A rejection may use any of the names between bars. */
type Arguments = Readonly<Record<string, Sort>>;

const isFunction = (odd: unknown) => typeof odd === 'function';
const isObject = (odd: unknown) => Object.prototype.toString.call(odd) === '[object Object]';
const never = () => false;
const WORK = steering(() => 1, isFunction);
const each = (sort: Sort, ...names: string[]) => Object.fromEntries(names.map((name) => [name, sort]));
const list = (sample: unknown) => steering([sample], (odd) => Array.isArray(odd) && odd.length === 0);

const OPTIONS: Arguments = {
  ...each(orNone(TTL), 'ttlSeconds', 'ttl'),
  ...each(orNone(NUMBER), 'min', 'max'),
  ...each(orNone(DURATION, null), 'timeoutMs', 'maxStalenessMs', 'progressMs'),
  ...each(orNone(LIMIT, null), 'pageSize', 'batchSize', 'count', 'limit', 'maxItems', 'retryForMs', 'waitMs'),
  ...each(orNone(TEXT, null), 'namespace', 'consistency', 'contentType', 'encoding', 'prefix', 'start', 'end'),
  ...each(orNone(TEXT), 'key', 'publicKey', 'id', 'region'),
  ...each(orNone(HEADER), 'context', 'ifMatch', 'ifNoneMatch', 'token'),
  ...each(orNone(HEADER, null), 'valueContext', 'overlap', 'idempotencyKey'),
  ...each(
    orNone(FLAG, null),
    'create',
    'whole',
    'keepTtl',
    'reverse',
    'values',
    'conflicts',
    'sizes',
    'dryRun',
    'forUpdate',
    'readOnly',
  ),
  ...each(orNone(FLAG, null), 'purge', 'replace', 'repeated', 'takeOver', 'retryUnsent', 'autoBatch'),
  ...each(orNone(WORK, null, false), 'merge', 'onProgress', 'onIncomplete', 'onError', 'onReset'),
  maxInFlight: orNone(LIMIT, null),
  expiresAt: orNone(Odd.TIME),
  cursor: orNone(TEXT, null, '', 0, false),
  roles: orNone(DATA),
  signal: orNone(steering(new AbortController().signal, never), null),
  schema: orNone(steering({ '~standard': { validate: (value: unknown) => ({ value }) } }, never), null, false),
  siblings: orNone(
    steering([{ valueContext: 'c' }], (odd) => Array.isArray(odd) && odd.every(isObject)),
    null,
    false,
  ),
  endpoint: {
    samples: ['127.0.0.1:1', '127.0.0.1:2'],
    meaning: (odd) => (/[?#]/.test(inspect(odd)) ? NONSENSE : TEXT.meaning(odd)),
  },
  endpoints: orNone(
    steering([], (odd) => Array.isArray(odd) && odd.every((url) => typeof url === 'string')),
    null,
  ),
  session: orNone({ ...FLAG, meaning: (odd) => (typeof odd === 'string' ? TEXT : FLAG).meaning(odd) }, null),
  receipt: orNone({ ...FLAG, meaning: (odd) => (isFunction(odd) ? odd : FLAG.meaning(odd)) }, null),
  parse: orNone(steering(JSON.parse, isFunction), null),
  fetch: orNone(steering(inUsualForm(node), isFunction), null),
  ca: orNone(
    steering(undefined, (odd) => Array.isArray(odd) && odd.length === 0),
    null,
  ),
  clientCertificate: orNone(steering(undefined, never), null, false),
};
const OTHER_NAMES: Readonly<Record<string, string>> = {
  endpoint: 'URL',
  ifMatch: 'If-Match',
  idempotencyKey: 'Idempotency-Key',
  key: 'prefix',
};

const key = TEXT;
/** Bytes are a value too, but are sent in another form. `RAW` tries that. */
const value: Sort = { ...DATA, samples: [1, 2] };
const namespace = { 'name|namespace': TEXT };
const RAW = { key, bytes: BYTES, contentType: { ...HEADER, samples: ['image/png', 'image/gif'] } } as const;
const RANGE = { 'range|a|left|rawJSON': orNone(steering({}, isObject), null) };
const WATCHED = {
  prefix: orNone(
    steering('one', (odd) => typeof odd === 'string' || isObject(odd)),
    null,
  ),
};
const GET = { op: 'get', key: 'k' };
const WITHOUT_ARGUMENTS =
  `namespaces droppedNamespaces health regions busiestKeys machine erasure sendTestAlert slowRequests history metricsSummary
  grants tokens roles upgradeStatus finishUpgrade layout acceptLoss startAlone layoutChange metrics backups`.split(
    /\s+/,
  );

/** The arguments before the options. A call is here twice if it takes options in two places. */
const CALLS: readonly (readonly [method: string, Arguments])[] = [
  ['constructor', {}],
  ...['get', 'read', 'getRaw', 'delete', 'ring', 'inspectKey', 'tx.get', 'tx.delete'].map(
    (method) => [method, { key }] as const,
  ),
  ...['put', 'create', 'tx.put'].map((method) => [method, { key, value }] as const),
  ...['putText', 'createText'].map((method) => [method, { key, json: JSON_TEXT }] as const),
  ...['putRaw', 'createRaw'].map((method) => [method, RAW] as const),
  ...['increment', 'tx.increment'].map((method) => [method, { key, 'by|increment': orNone(value) }] as const),
  ...['merge', 'tx.merge'].map((method) => [method, { key, 'fields|merge': DATA }] as const),
  ['update', { key, change: WORK }],
  ['touch', { key, ttlSeconds: TTL }],
  ['deletePrefix', { prefix: TEXT }],
  ...['list', 'listPage', 'watch', 'mirror', 'rings'].map((method) => [method, {}] as const),
  ['list', RANGE],
  [
    'listPage',
    {
      ...RANGE,
      cursor: orNone(
        { samples: TEXT.samples, meaning: (odd) => (isObject(odd) ? odd : TEXT.meaning(odd)) },
        null,
        '',
        0,
        false,
      ),
    },
  ],
  ...['watch', 'mirror'].map((method) => [method, WATCHED] as const),
  ...['batch', 'transact'].map((method) => [method, { operations: list(GET) }] as const),
  ['batchTexts', { operations: steering([JSON.stringify(GET)], Array.isArray) }],
  ['transaction', { work: WORK }],
  ...['getMany', 'tx.getMany'].map((method) => [method, { 'keys|key': steering(['k'], Array.isArray) }] as const),
  ['lock', { key, 'work|options': WORK }],
  ['ledger', { key: orNone(TEXT) }],
  ['restore', { key, id: TEXT }],
  ['reportDeletion', { ...namespace, prefix: TEXT, deleted: NUMBER }],
  ...WITHOUT_ARGUMENTS.map((method) => [method, {}] as const),
  ...['namespace', 'namespaceId', 'nodeRegion', 'dropNamespace'].map((method) => [method, namespace] as const),
  ...['putNamespace', 'createNamespace', 'prepareRestore'].map(
    (method) => [method, { ...namespace, settings: orNone(DATA) }] as const,
  ),
  ['restoreNamespace', { ...namespace, id: orNone(TEXT) }],
  ['isReady', { timeoutMs: orNone({ ...DURATION, meaning: LIMIT.meaning }, null) }],
  ['beginErasure', { step: TEXT }],
  ...['createToken', 'deleteRole'].map((method) => [method, { name: TEXT }] as const),
  ['revokeToken', { id: TEXT }],
  ['putRole', { name: TEXT, grants: orNone(DATA) }],
  ['retireStore', { store: TEXT }],
  ['refillStore', { store: TEXT }],
  ['keepRows', { store: TEXT }],
  ['dropRestored', { store: TEXT }],
  ['previewDropRestored', { store: TEXT, cursor: orNone(TEXT, null) }],
  ['disputes', {}],
  ['planLayout', { layout: orNone(DATA) }],
  ['changeLayout', { layout: orNone(DATA), version: orNone(DATA) }],
  ['steerLayoutChange', { action: TEXT }],
  ['wan', { change: orNone(DATA, null) }],
  ['startBackup', { target: TEXT }],
  ['restoreRecords', { into: TEXT, records: orNone(DATA) }],
  ['restoreAccess', { access: orNone(DATA) }],
  ['changes', { namespace: TEXT, since: NUMBER }],
  ['replicate', { records: orNone(DATA) }],
  ['sync', { what: orNone(DATA) }],
];

const ttls = { ttl: orNone(TTL), ttlSeconds: orNone(TTL) };
const ofAll = { key: orNone(DATA), ...each(orNone(DATA), 'context', 'ifMatch', 'ifNoneMatch') };
const pick = (...names: string[]) => Object.fromEntries(names.map((name) => [name, OPTIONS[name] as Sort]));
const OPERATIONS: readonly (readonly [Record<string, unknown>, Arguments])[] = [
  [{ op: 'get' }, { ...ofAll, op: orNone(DATA) }],
  [
    { op: 'put', value: 1 },
    { ...ofAll, ...ttls, value, ...pick('expiresAt', 'contentType', 'encoding', 'siblings') },
  ],
  [{ op: 'increment' }, { ...ofAll, ...ttls, ...each(orNone(DATA), 'increment', 'min', 'max') }],
  [{ op: 'touch' }, ttls],
  [
    { op: 'merge', merge: {} },
    { ...ttls, merge: DATA, ...each(orNone(DATA), 'create', 'removeWith') },
  ],
];

let sent: unknown[] = [];

/** Records what a node would understand. It rejects all writes, and responds to reads so that `update` goes on. */
async function node(input: unknown, { method, headers, body }: RequestInit = {}): Promise<Response> {
  const { pathname, searchParams } = new URL(input as string);
  const [route = '', ...rest] = pathname.split('/kv/');
  const path = [...route.split('/'), ...(rest.length > 0 ? [rest.join('/kv/')] : [])].map(decodeURIComponent);
  const content =
    typeof body === 'string'
      ? JSON.parse(body.toWellFormed())
      : body && Buffer.from(body as Uint8Array).toString('base64');
  sent.push({
    method,
    path,
    query: Object.fromEntries(searchParams),
    // Each write has its own id.
    headers: {
      ...Object.fromEntries(new Headers(headers)),
      accept: new Headers(headers).get('accept')?.replace(/, application\/json;write-id=[\w.]+/, ''),
    },
    content,
  });
  const [status, response] = method !== 'GET' ? [403, REJECTED] : rest[0] ? [200, FOUND] : [404, MISSING];
  return { status, headers: RESPONSE_HEADERS, arrayBuffer: async () => response } as unknown as Response;
}
const RESPONSE_HEADERS = new Headers({ 'meridian-region': 'us', 'meridian-guess': '0', etag: '"v1.1"' });
const FOUND = Buffer.from('{"value":0,"context":"c"}');
const MISSING = Buffer.from('{"code":"NAMESPACE_NOT_FOUND","detail":"."}');
const REJECTED = Buffer.from('{"code":"FORBIDDEN","detail":"."}');

let client: Untyped;
const ENDPOINT = { endpoint: '127.0.0.1:1' };
beforeAll(() => {
  vi.stubGlobal('fetch', inUsualForm(node));
  vi.stubGlobal('crypto', { getRandomValues: (bytes: Uint8Array) => bytes });
  vi.stubGlobal('performance', { now: () => 0 });
  client = new MeridianClient(ENDPOINT) as unknown as Untyped;
});
afterAll(() => void vi.unstubAllGlobals());

async function call(method: string, given: readonly unknown[]): Promise<unknown> {
  if (method === 'constructor')
    return new MeridianClient(Object.assign(given[0] as object, ENDPOINT, { ...(given[0] as object) }) as never).get(
      'k',
    );
  // `keepTtl` needs to know the key's expiry, and that of a deleted key takes no read.
  if (method === 'tx.put' && Object(given[2]).keepTtl)
    return client.transaction?.((tx: Untyped) => [tx.delete?.(given[0]), tx.put?.(...given)]);
  if (method.startsWith('tx.')) return client.transaction?.((tx: Untyped) => tx[method.slice(3)]?.(...given));
  const result = client[method]?.(...given);
  return method === 'list' || method === 'watch' ? (result as AsyncIterator<unknown>).next() : result;
}

type Use = (given: unknown) => Promise<unknown>;

async function outcomeOf(use: Use, given: unknown): Promise<{ readonly sent: unknown[]; readonly error: unknown }> {
  sent = [];
  const error = await use(given).then(
    () => undefined,
    (failure: unknown) => failure,
  );
  return { sent, error };
}

function isRejectionOf(names: string, error: unknown): boolean {
  const named = new RegExp(`\\b(?:${names}|${OTHER_NAMES[names] ?? names})\\b`);
  if (error instanceof MeridianRequestError) return named.test(`${error.detail} ${String(error.figures.parameter)}`);
  return error instanceof TypeError && !/^Cannot|not a function/.test(error.message) && named.test(error.message);
}

/** What `actual` has where the requests for two samples differ. `undefined` if it differs anywhere else. */
function placesIn(actual: unknown, one: unknown, other: unknown): unknown[] | undefined {
  if (isDeepStrictEqual(one, other)) return isDeepStrictEqual(actual, one) ? [] : undefined;
  if (typeof one !== 'object' || one === null) return [actual];
  if (!isDeepStrictEqual(Object.keys(actual ?? {}).sort(), Object.keys(one).sort())) return undefined;
  const inner = Object.entries(one).map(([name, part]) => placesIn(Object(actual)[name], part, Object(other)[name]));
  return inner.includes(undefined) ? undefined : inner.flat();
}

/** The odd values that are neither rejected by name before any request, nor arrive as what they mean and change nothing else. */
async function faultsOf(names: string, sort: Sort, use: Use): Promise<string[]> {
  const [one, other] = [await outcomeOf(use, sort.samples[0]), await outcomeOf(use, sort.samples[1])];
  if (one.sent.length === 0 && one.error) return [`${names}: an ordinary value fails with ${inspect(one.error)}`];
  const faults: string[] = [];
  for (const odd of Odd.ODD_VALUES) {
    if (sort.samples === value.samples && odd instanceof Uint8Array) continue;
    const outcome = await outcomeOf(use, odd);
    if (outcome.sent.length === 0 && isRejectionOf(names, outcome.error)) continue;
    const meant = sort.meaning(odd);
    let isRight =
      meant !== NONSENSE && (meant === odd || isDeepStrictEqual(outcome.sent, (await outcomeOf(use, meant)).sent));
    if (isRight && meant !== undefined && sort.hasArrived)
      isRight =
        placesIn(outcome.sent, one.sent, other.sent)?.every((place) => sort.hasArrived?.(meant, place)) ?? false;
    if (!isRight) faults.push(`${names} = ${inspect(odd)}: ${JSON.stringify(outcome.sent)} ${String(outcome.error)}`);
  }
  return faults;
}

/** The options that a call looks for. `undefined` if it does not take options at this place. */
async function optionsOf(use: Use): Promise<readonly string[] | undefined> {
  let names: Set<string> | undefined;
  const note = (name?: string | symbol): undefined => {
    names ??= new Set();
    // These only show that the argument is a schema, or the result of a read.
    if (typeof name === 'string' && !['~standard', 'entry', 'head'].includes(name)) names.add(name);
  };
  await outcomeOf(
    use,
    new Proxy({}, { has: (_, name) => note(name) ?? false, get: (_, name) => note(name), ownKeys: () => note() ?? [] }),
  );
  return names && [...names];
}

it('covers every call', async () => {
  const ofClient = [MeridianClient, ClusterClient].flatMap(({ prototype }) => Object.getOwnPropertyNames(prototype));
  const ofTransaction = (await client.transaction?.((tx: object) =>
    Object.keys(tx).map((name) => `tx.${name}`),
  )) as string[];
  expect(
    new Set([...CALLS.map(([method]) => method), 'endpoint', 'session', 'withSession', 'withNamespace', 'close']),
  ).toEqual(new Set([...ofClient, ...ofTransaction]));
});

describe('an odd value arrives as that one value, or is rejected by its name before anything is sent', () => {
  const samplesOf = (sorts: Arguments) => Object.values(sorts).map(({ samples }) => samples[0]);

  it.for(CALLS.filter(([, sorts]) => Object.keys(sorts).length > 0))(
    'in the arguments of %s',
    async ([method, sorts]) => {
      for (const [at, [names, sort]] of Object.entries(sorts).entries())
        expect(await faultsOf(names, sort, (odd) => call(method, samplesOf(sorts).with(at, odd)))).toEqual([]);
    },
  );

  it.for(CALLS)('in the options of %s', async ([method, sorts]) => {
    const use: Use = (options) => call(method, [...samplesOf(sorts), options]);
    const names = await optionsOf(use);
    expect(names, 'the call has another argument here').toBeDefined();
    expect(
      names?.filter((name) => !OPTIONS[name]),
      'options without a sort',
    ).toEqual([]);
    // The TTL of a lock also decides the timeouts of its requests.
    const sortOf = (name: string) =>
      method === 'lock' && name === 'ttlSeconds' ? orNone(LIMIT) : (OPTIONS[name] as Sort);
    // A watch takes a key or a prefix, and `list` takes `limit` only in its second argument.
    const rejected = sorts.prefix ? 'key' : method === 'list' && sorts !== RANGE ? 'limit' : undefined;
    for (const name of names?.filter((one) => one !== rejected) ?? [])
      expect(await faultsOf(name, sortOf(name), (odd) => use({ [name]: odd }))).toEqual([]);
  });

  describe.for(['batch', 'transact'])('in %s', (method) => {
    it.for(OPERATIONS)('%j', async ([operation, sorts]) => {
      for (const [name, sort] of Object.entries(sorts))
        expect(
          await faultsOf(name, sort, (odd) => call(method, [[{ key: 'k', ...operation, [name]: odd }, GET]])),
        ).toEqual([]);
    });

    it('as the name of a field', async () => {
      for (const name of Odd.ODD_VALUES.filter((odd) => typeof odd === 'string')) {
        const operation = { op: 'put', key: 'k', value: 1, [name]: 2 };
        const outcome = await outcomeOf((one) => call(method, [[one]]), operation);
        expect(outcome.sent).toMatchObject([{ content: { operations: [operation] } }]);
      }
    });
  });

  it.for(['ex', 'px', 'expireIn', 'expirationTtl', 'expiration', 'exat', 'pxat'])(
    'as the TTL %s of another client',
    async (name) => {
      const sort: Sort = {
        samples: NUMBER.samples,
        meaning: (odd) => (typeof odd === 'string' ? Number(odd) : NUMBER.meaning(odd)),
      };
      expect(await faultsOf(name, orNone(sort, null, false), (odd) => call('put', ['k', 1, { [name]: odd }]))).toEqual(
        [],
      );
    },
  );

  it('as the text of an operation', async () => {
    expect(await faultsOf('operations', JSON_TEXT, (odd) => call('batchTexts', [[odd]]))).toEqual([]);
    const text: Sort = {
      samples: ['{"a":1}', '{"a":2}'],
      meaning: (odd) => (typeof odd === 'string' ? JSON_TEXT : DATA).meaning(odd),
    };
    expect(await faultsOf('operations|a|left', text, (odd) => call('transact', [[odd]]))).toEqual([]);
  });

  it('as what the function of an update returns', async () => {
    const update: Use = (odd) => call('update', ['k', () => odd]).finally(() => sent.shift());
    const returned: Sort = { ...value, meaning: (odd) => (odd instanceof Promise ? 1 : value.meaning(odd)) };
    expect(await faultsOf('value', returned, update)).toEqual([]);
  });
});

it.each<[string, unknown[], object]>([
  ['put', ['k', 1, { ttlSeconds: '60' }], { content: { ttl: 60 } }],
  [
    'put',
    ['k', 1, { ttlSeconds: 60n, context: 'c\n' }],
    { content: { ttl: 60 }, headers: { 'meridian-context': 'c' } },
  ],
  ['put', ['k', 1, { ttl: null, schema: false, signal: null, namespace: null }], { content: { ttl: null } }],
  ['put', ['k', 1, { expiresAt: new Date(0) }], { content: { expiresAt: '1970-01-01T00:00:00.000Z' } }],
  ['putRaw', ['k', 'x', 'image/png', { ttlSeconds: '60' }], { query: { ttl: '60' } }],
  ['putText', ['k', Buffer.from('[1]\n')], { content: { value: [1] } }],
  ['get', ['k', Object.create({ timeoutMs: '500' })], { headers: { 'meridian-timeout': '500' } }],
  [
    'list',
    [{ prefix: 7, pageSize: '5', reverse: true, cursor: 0 }],
    { query: { prefix: '7', limit: '5', reverse: 'true' } },
  ],
  [
    'batch',
    [[{ op: 'increment', key: { toJSON: () => 'id' }, merge: undefined }]],
    { content: { operations: [{ key: 'id' }] } },
  ],
])('converts the arguments of %s that have one clear meaning (%#)', async (method, given, request) => {
  expect((await outcomeOf(() => call(method, given), undefined)).sent).toMatchObject([request]);
});

it.each<[string, unknown[]]>([
  ['deletePrefix', ['k', { dryRun: 'yes' }]],
  ['deletePrefix', ['k', { dryRun: 1 }]],
  ['dropNamespace', ['a', { purge: 'false' }]],
  ['merge', ['k', {}, { create: 0 }]],
  ['put', ['k', 1, { ttl: 'null' }]],
])('%s rejects %j, and sends nothing', async (method, given) => {
  sent = [];
  await expect(call(method, given)).rejects.toMatchObject({ code: 'INVALID_PARAMETER' });
  expect(sent).toEqual([]);
});
