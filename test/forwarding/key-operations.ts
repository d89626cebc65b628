// Draws the HTTP requests on keys: single ones, listings, watches, batches and transactions.

import { KEY_BYTES_MAX } from '@meridian/core/base/request-limits';
import { RESULT_OF_PATH_PREFIX } from '@meridian/core/base/write-id';
import { TRANSACTION_KEYS_MAX, TRANSACTION_OPERATIONS_MAX } from '@meridian/core/consensus/transactions/transaction';
import { BATCH_OPERATIONS_MAX, LIST_LIMIT_MAX } from '@meridian/server/http/limits';
import * as values from './boundaries.ts';
import { type Boundaries, times } from './draws.ts';
import * as options from './http-options.ts';
import { drawKey, type Scope, type StepSource, shareIn } from './scope.ts';
import type { Fields, HttpRequest, Late, Step } from './steps.ts';

const PAGE_LIMITS: Boundaries<string> = {
  within: ['1', '2', String(LIST_LIMIT_MAX)],
  beyond: ['0', String(LIST_LIMIT_MAX + 1)],
};
const DELETE_LIMITS: Boundaries<string> = { within: ['1', '9999999999999999'], beyond: ['0'] };
const RANGE_BOUNDS: Boundaries<string> = {
  within: ['', 'a', 'n', '\0', '\u{10ffff}'.repeat(KEY_BYTES_MAX / 4), 'n'.repeat(KEY_BYTES_MAX)],
  beyond: values.INVALID_KEYS,
};
/** Sizes of a batch or transaction, as [operations, further keys that they use]. */
const SIZES: Boundaries<readonly [number, number]> = {
  within: [1, 1, 2, 3, 6].map((count) => [count, 0]),
  large: [
    [TRANSACTION_KEYS_MAX, TRANSACTION_KEYS_MAX - 1],
    [TRANSACTION_KEYS_MAX + 1, TRANSACTION_KEYS_MAX],
    [TRANSACTION_OPERATIONS_MAX, 10],
    [BATCH_OPERATIONS_MAX, BATCH_OPERATIONS_MAX - 1],
    [BATCH_OPERATIONS_MAX + 1, 1],
  ],
};

export function pathOf({ namespace }: Pick<Scope, 'namespace'>, rest: string): string {
  return `/namespaces/${namespace}${rest}`;
}

function keyPath(scope: Scope, key: string): string {
  return pathOf(scope, `/kv/${encodeURIComponent(key)}`);
}

export function send(key: string, request: HttpRequest): Step {
  return { kind: 'http', key, request };
}

/** A write is sometimes repeated, or followed by the request for its result, as after a lost response. */
function write({ draws }: Scope, key: string, request: HttpRequest): readonly Step[] {
  const { Accept: id, 'Idempotency-Key': idempotencyKey } = request.headers ?? {};
  const first = send(key, request);
  if (id && !request.path.endsWith('/transaction') && draws.chance(0.3))
    return [first, send(key, { ...request, path: RESULT_OF_PATH_PREFIX + request.path })];
  return (id || idempotencyKey) && draws.chance(0.4) ? [first, first] : [first];
}

function ttlQuery({ draws }: Scope, share: number): Fields {
  const ttl = draws.maybe(share, values.TTLS);
  return { ttl: ttl === undefined ? undefined : String(ttl) };
}

const getValue: StepSource = (scope) => {
  const { draws } = scope;
  const key = drawKey(scope);
  const query = {
    ...options.readQuery(scope),
    raw: draws.chance(0.2) ? '' : undefined,
    wait: draws.chance(0.1) ? '1s' : undefined,
  };
  const headers = {
    ...options.readHeaders(scope),
    ...options.conditionHeaders(scope, key),
    ...options.optimisticRead(scope),
  };
  return [send(key, { method: 'GET', path: keyPath(scope, key), query, headers })];
};

const putValue: StepSource = (scope) => {
  const { draws } = scope;
  const key = drawKey(scope);
  const [query, headers] = [options.levelQuery(scope), options.writeHeaders(scope, key, 0.5)];
  const request = { method: 'PUT', path: keyPath(scope, key), query, headers } as const;
  if (draws.chance(0.7)) {
    const inBody = draws.chance(0.1) ? { key, context: options.context(scope, key, 1) } : {};
    return write(scope, key, { ...request, json: { ...options.envelope(scope, key), ...inBody } });
  }
  return write(scope, key, {
    ...request,
    query: { ...query, ...ttlQuery(scope, 0.5) },
    headers: { ...headers, 'Content-Type': draws.from(values.CONTENT_TYPES) },
    bytes: Buffer.from(draws.from(values.TEXTS)),
  });
};

const createValue: StepSource = (scope) => {
  const key = drawKey(scope, 'missing');
  return write(scope, key, {
    method: 'POST',
    path: pathOf(scope, '/kv/'),
    query: options.levelQuery(scope),
    headers: { ...options.writeHeaders(scope, key, 0.1), 'Meridian-Overlap': undefined },
    json: { key, context: options.context(scope, key, 0.1), ...options.envelope(scope, key) },
  });
};

const patchValue: StepSource = (scope) => {
  const { draws } = scope;
  const { suits, draw } = draws.deal(options.EDITS);
  const key = drawKey(scope, suits);
  const request = {
    method: 'PATCH',
    path: keyPath(scope, key),
    query: options.levelQuery(scope),
    headers: options.writeHeaders(scope, key, 0.25),
  } as const;
  if (draws.chance(0.9)) return write(scope, key, { ...request, json: draw(scope) });
  return write(scope, key, {
    ...request,
    query: { ...request.query, ...ttlQuery(scope, 0.5), create: draws.maybe(0.5, values.FLAG_TEXTS) },
    headers: { ...request.headers, 'Content-Type': 'application/merge-patch+json' },
    json: { name: null, added: 1 },
  });
};

const deleteValue: StepSource = (scope) => {
  const key = drawKey(scope);
  const [query, headers] = [options.levelQuery(scope), options.writeHeaders(scope, key, 0.5)];
  return write(scope, key, { method: 'DELETE', path: keyPath(scope, key), query, headers });
};

function drawPrefix({ draws }: Scope, key: string): string {
  return draws.chance(0.7) ? key.slice(0, draws.pick([1, KEY_BYTES_MAX])) : draws.from(RANGE_BOUNDS);
}

const listKeys: StepSource = (scope) => {
  const { draws } = scope;
  const key = drawKey(scope);
  const query = {
    ...options.readQuery(scope),
    prefix: draws.chance(0.4) ? drawPrefix(scope, key) : undefined,
    start: draws.chance(0.1) ? key : draws.maybe(0.2, RANGE_BOUNDS),
    end: draws.maybe(0.3, RANGE_BOUNDS),
    limit: draws.maybe(0.7, PAGE_LIMITS),
    reverse: draws.maybe(0.5, values.FLAG_TEXTS),
    values: draws.maybe(0.3, values.FLAG_TEXTS),
    sizes: draws.maybe(0.3, values.FLAG_TEXTS),
    conflicts: draws.maybe(0.2, values.FLAG_TEXTS),
  };
  const request = { method: 'GET', path: pathOf(scope, '/kv/'), query, headers: options.readHeaders(scope) } as const;
  return [send(key, request), send(key, { ...request, query: { ...query, cursor: ({ cursor }) => cursor } })];
};

const deletePrefix: StepSource = (scope) => {
  const { draws } = scope;
  const key = drawKey(scope);
  const query = {
    ...options.readQuery(scope),
    prefix: drawPrefix(scope, key),
    limit: draws.maybe(0.5, DELETE_LIMITS),
    dryRun: draws.maybe(0.4, values.FLAG_TEXTS),
  };
  return [send(key, { method: 'DELETE', path: pathOf(scope, '/kv/'), query, headers: options.readHeaders(scope) })];
};

const watch: StepSource = (scope) => {
  const { draws } = scope;
  const key = drawKey(scope);
  const query = {
    ...(draws.chance(0.5) ? { key } : { prefix: key.slice(0, draws.pick([0, 1, KEY_BYTES_MAX])) }),
    values: draws.maybe(0.4, values.FLAG_TEXTS),
    progress: draws.chance(0.3) ? draws.pick(['1s', '10m']) : undefined,
  };
  const headers = {
    'Meridian-Reach-Above': draws.chance(0.2) ? '0.5' : undefined,
    'Meridian-Session': draws.maybe(0.4, values.SESSIONS),
  };
  const request = { method: 'GET', path: pathOf(scope, '/watch'), query, headers } as const;
  const cursor: Late<string | undefined> = ({ watchCursor }) => watchCursor;
  const resumed = draws.chance(0.5)
    ? { ...request, query: { ...query, cursor } }
    : { ...request, headers: { 'Last-Event-ID': cursor } };
  const put = { method: 'PUT', path: keyPath(scope, key), json: { value: 1 } } as const;
  return [request, resumed].map((one) => ({ kind: 'watch', key, request: one, write: put }));
};

type Operation = { readonly op: string; readonly key: string };
type OperationSource = (scope: Scope) => Operation;

function onAnyKey(op: string, fields: (scope: Scope, key: string) => object): OperationSource {
  return (scope) => {
    const key = drawKey(scope);
    return { op, key, ...fields(scope, key) };
  };
}

const withContext = (scope: Scope, key: string) => ({ context: options.context(scope, key, 0.4) });
const withOverlap = (scope: Scope, key: string) => {
  const { context } = withContext(scope, key);
  return { context, overlap: scope.draws.maybe(context === undefined ? 0.02 : 0.6, values.OVERLAPS) };
};
const operationsWith = (seen: (scope: Scope, key: string) => object): readonly OperationSource[] => [
  onAnyKey('get', () => ({})),
  onAnyKey('put', (scope, key) => ({ ...options.envelope(scope, key), ...seen(scope, key) })),
  onAnyKey('delete', seen),
  ...options.EDITS.map(
    ({ op, suits, draw }): OperationSource =>
      (scope) => ({ op, key: drawKey(scope, suits), ...draw(scope) }),
  ),
];
const BATCH_OPERATIONS = operationsWith(withOverlap);
const TRANSACTION_OPERATIONS = [...operationsWith(withContext), onAnyKey('check', withContext)];

/** A long list has one drawn operation, because among hundreds one would always be invalid. */
function drawOperations(scope: Scope, sources: readonly OperationSource[], more: (one: Operation) => object) {
  const [count, furtherKeys] = scope.draws.from(SIZES);
  const filling = scope.draws.pick([{ op: 'get' }, { op: 'increment' }, { op: 'put', value: 1 }]);
  return times(count, (at): Operation => {
    if (at > 0 && furtherKeys > 0) return { ...filling, key: `further${at % furtherKeys}` };
    const operation = scope.draws.deal(sources)(scope);
    return { ...operation, ...more(operation) };
  }) as [Operation, ...Operation[]];
}

/** The fields with which the TypeScript client combines separate calls in one request. */
function callFields(scope: Scope) {
  const { draws } = scope;
  return { session: draws.below(2), lane: draws.pick([0, 999_999_999]), idempotencyKey: options.idempotencyKey(scope) };
}

function batchCall(scope: Scope, { op, key }: Operation): object {
  const { draws } = scope;
  if (op === 'get') return { call: { session: draws.below(2), raw: draws.maybe(0.5, values.FLAGS) } };
  const context = options.context(scope, key, 0.3);
  const overlap = context === undefined ? undefined : draws.maybe(0.7, values.OVERLAPS);
  const create = op === 'put' ? draws.maybe(0.3, values.FLAGS) : undefined;
  return { call: { ...callFields(scope), ...options.conditions(scope, key), context, overlap, create } };
}

const drawSessions = ({ draws }: Scope) => times(2, () => draws.from(values.SESSIONS));

const batch: StepSource = (scope) => {
  const { draws } = scope;
  const isStreamed = draws.chance(0.4);
  const operations = drawOperations(scope, BATCH_OPERATIONS, (one) => (isStreamed ? batchCall(scope, one) : {}));
  // The calls of a streamed batch run concurrently, so two on one key could take effect in either order.
  const onePerKey = [...new Map(operations.map((one) => [one.key, one])).values()];
  return write(scope, operations[0].key, {
    method: 'POST',
    path: pathOf(scope, '/kv/batch'),
    query: options.readQuery(scope),
    headers: {
      ...options.readHeaders(scope),
      'Meridian-Receipt': undefined,
      Accept: draws.chance(0.3) ? options.writeId(scope) : undefined,
    },
    json: isStreamed ? { operations: onePerKey, sessions: drawSessions(scope) } : { operations },
  });
};

const transaction: StepSource = (scope) => {
  const { draws } = scope;
  const withConditions = ({ key }: Operation) => (draws.chance(0.5) ? options.conditions(scope, key) : {});
  const operations = drawOperations(scope, TRANSACTION_OPERATIONS, withConditions);
  const [{ key }] = operations;
  const headers = {
    ...options.commonHeaders(scope),
    ...options.optimisticRead(scope),
    'Meridian-Receipt': undefined,
    Accept: draws.chance(0.2) ? options.writeId(scope) : undefined,
  };
  const request = { method: 'POST', path: pathOf(scope, '/transaction'), query: options.levelQuery(scope) } as const;
  if (draws.chance(0.2)) {
    const transactions = [{ operations, forUpdate: draws.maybe(0.1, values.FLAGS), call: callFields(scope) }];
    return [send(key, { ...request, headers, json: { operations: [], transactions, sessions: drawSessions(scope) } })];
  }
  const commit = { ...request, headers: { ...headers, 'Idempotency-Key': options.idempotencyKey(scope) } };
  const reads = operations.map((one) => ({ op: 'get', key: one.key }));
  const readsFirst = draws.chance(shareIn(scope, 'strong', 0.3));
  return [
    ...(readsFirst ? [send(key, { ...commit, json: { operations: reads, forUpdate: true } })] : []),
    ...write(scope, key, { ...commit, json: { operations } }),
  ];
};

/** By the `operationId` in the OpenAPI description. */
export const KEY_OPERATIONS: Readonly<Record<string, StepSource>> = {
  getValueInNamespace: getValue,
  putValueInNamespace: putValue,
  createValueInNamespace: createValue,
  patchValueInNamespace: patchValue,
  deleteValueInNamespace: deleteValue,
  listKeysInNamespace: listKeys,
  deletePrefixInNamespace: deletePrefix,
  watchInNamespace: watch,
  batchInNamespace: batch,
  transactionInNamespace: transaction,
};
