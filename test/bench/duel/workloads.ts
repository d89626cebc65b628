import { acceptHeaderOf } from '@meridian/core/base/write-id';
import type { HeldKeys } from '../held-keys.ts';
import { incrementsOf, newIdempotencyKey } from '../transfers.ts';
import { CLIENT_HEADERS, KEYS, STRONG_NAMESPACE, VALUE } from '../workload.ts';

const STRONG = `/namespaces/${STRONG_NAMESPACE}`;
export const PLACED_NAMESPACE = 'placed';
const STORES = 4;
const OBJECTS = 2_000;
const FIELDS = 10;
const ACCOUNTS = 4_000;
const BATCH_KEYS = 500;
const TRANSACTION_KEYS = 100;
export const CONNECTIONS = 64;

/** Requests come in waves of one for each connection. */
export interface Load {
  /** The waves of one turn, which should take about 30 ms. */
  readonly waves: number;
  readonly connections?: number;
  /** How many waves begin in a second. Without it, each begins once the one before has its responses. */
  readonly wavesPerSecond?: number;
  /** How many operations one request stands for. */
  readonly operations?: number;
  /** The requests go to the nodes of the first region in turn. */
  readonly request: (index: number, held: HeldKeys) => string;
  /** The expected reply of the Redis port, in which `?` stands for any byte. Without one, the requests are HTTP. */
  readonly reply?: Buffer;
}

/** A cluster. By default it has one node, with an embedded store. */
export interface Shape {
  readonly regions?: number;
  /** In each region. */
  readonly stores?: number;
  /** How many replicas `PLACED_NAMESPACE` has. */
  readonly copies?: number;
  /** Each store is in a zone of its own, so that `default` has up to three replicas. */
  readonly hasZones?: boolean;
  readonly hasPostgres?: boolean;
  /** Its application uses TLS and a token. */
  readonly isSecure?: boolean;
  /** For how long the nodes put work off. */
  readonly restMs?: number;
}

export const THREE_ZONES: Shape = { stores: 3, hasZones: true };

export interface Workload extends Load, Shape {
  /** The turns of a lap, if the usual number would take too long. */
  readonly turns?: number;
  /** One turn of it comes first. */
  readonly fill?: Load;
  /** One turn of it follows the initial load, for a workload that has too few requests to warm up the compiler. */
  readonly rehearsal?: Load;
}

export function times<Item>(count: number, make: (at: number) => Item): Item[] {
  return Array.from({ length: count }, (_none, at) => make(at));
}

const keyOf = (index: number, keys = KEYS) => `key-${(index * 7_919) % keys}`;

function http(method: string, path: string, json?: object, more?: object): string {
  const body = json ? JSON.stringify(json) : '';
  const ofBody = json && { 'Content-Type': 'application/json', 'Content-Length': body.length };
  const lines = Object.entries({ Host: '127.0.0.1', ...CLIENT_HEADERS, ...ofBody, ...more }).map(
    ([name, value]) => `${name}: ${value}\r\n`,
  );
  return `${method} ${path} HTTP/1.1\r\n${lines.join('')}\r\n${body}`;
}

/** The response to a batch is searched for errors. */
const UNCOMPRESSED = { 'Accept-Encoding': 'identity' };

function batches(nameOf: (index: number) => string, query = ''): Load['request'] {
  const put = (index: number) => ({ op: 'put', key: nameOf(index), value: VALUE });
  return (index) =>
    http(
      'POST',
      `/kv/batch${query}`,
      { operations: times(BATCH_KEYS, (at) => put(index * BATCH_KEYS + at)) },
      UNCOMPRESSED,
    );
}

function gets(query = '') {
  const fill = { connections: 2, waves: KEYS / BATCH_KEYS / 2, request: batches(keyOf, query) };
  return { fill, request: (index: number) => http('GET', `/kv/${keyOf(index)}${query}`) };
}

function puts(path: string, keys: number, query = '') {
  return { request: (index: number) => http('PUT', `${path}/kv/${keyOf(index, keys)}${query}`, { value: VALUE }) };
}

let sequence = 0;

/** Puts with ids, as one client sends them. */
function putsWithIds(path: string, keys: number) {
  const request = (index: number): string => {
    const ticket = path === STRONG ? { timeMs: Date.now(), epoch: '1_0' } : undefined;
    const lane = keys === 1 ? index % CONNECTIONS : 0;
    const id = {
      client: '0123456789abcdef',
      lane,
      sequence: ++sequence,
      nonce: 123_456_789,
      ticket,
      isRetry: false,
    };
    return http('PUT', `${path}/kv/${keyOf(index, keys)}`, { value: VALUE }, { Accept: acceptHeaderOf(id) });
  };
  return { request };
}

/** Each sets one field of an object. */
function merges() {
  const value = Object.fromEntries(times(FIELDS, (at) => [`field-${at}`, VALUE]));
  const pathOf = (index: number) => `/kv/${keyOf(index, OBJECTS)}`;
  return {
    fill: {
      waves: Math.ceil(OBJECTS / CONNECTIONS),
      request: (index: number) => http('PUT', pathOf(index), { value }),
    },
    request: (index: number) =>
      http('PATCH', pathOf(index), {
        merge: { [`field-${Math.floor(index / OBJECTS) % FIELDS}`]: `${index}${VALUE}` },
      }),
  };
}

/** Each store of one region gets the connections of a single node, with any keys or only with those that it holds. */
function putsOnStores(copies: number, keys: 'any' | 'routed'): Workload {
  const request: Load['request'] = (index, held) => {
    const own = held[index % STORES]!;
    const key =
      keys === 'any'
        ? keyOf(index)
        : `key-${own[(Math.floor(index / STORES) * 7_919 + (index % STORES) * 1_000) % own.length]}`;
    return http('PUT', `/namespaces/${PLACED_NAMESPACE}/kv/${key}`, { value: VALUE });
  };
  return { stores: STORES, copies, connections: STORES * CONNECTIONS, waves: copies === 1 ? 2 : 1, request };
}

function transfers(headersOf: () => object): Workload {
  const transaction = (operations: readonly object[], headers?: object) =>
    http('POST', `${STRONG}/transaction`, { operations }, headers);
  return {
    regions: 3,
    waves: 1,
    restMs: 4_500,
    request: (index) =>
      transaction(incrementsOf(keyOf(2 * index, ACCOUNTS - 1), keyOf(2 * index + 1, ACCOUNTS - 1)), headersOf()),
    fill: {
      connections: 2,
      waves: ACCOUNTS / TRANSACTION_KEYS / 2,
      request: (index) =>
        transaction(
          times(TRANSACTION_KEYS, (at) => ({ op: 'put', key: `key-${index * TRANSACTION_KEYS + at}`, value: 1e6 })),
        ),
    },
  };
}

const bulk = (word: string) => `$${word.length}\r\n${word}\r\n`;

function pipelines(
  depth: number,
  wordsOf: (key: string, at: number) => readonly string[],
  replyOf: (at: number) => string,
) {
  const encoded = (words: readonly string[]) => `*${words.length}\r\n${words.map(bulk).join('')}`;
  return {
    operations: depth,
    request: (index: number) => times(depth, (at) => encoded(wordsOf(keyOf(index * depth + at), at))).join(''),
    reply: Buffer.from(times(depth, replyOf).join('')),
  };
}

/** Pipelines of `SET` and `GET`, on keys that exist. */
function strings(depth: number, isSet: (at: number) => boolean) {
  return pipelines(
    depth,
    (key, at) => (isSet(at) ? ['SET', key, VALUE] : ['GET', key]),
    (at) => (isSet(at) ? '+OK\r\n' : bulk(VALUE)),
  );
}

const ENTRIES = 9_999;
const entryOf = (index: number) => String(1e7 + index);
const NAMES = times(ENTRIES, entryOf);
let added = ENTRIES;

/** Commands on one hash or set that is nearly full, one at a time. */
function onLarge(
  type: 'hash' | 'set',
  commands: readonly (readonly [words: () => readonly string[], reply: string])[],
) {
  const words = type === 'set' ? ['SADD', type, ...NAMES] : ['HSET', type, ...NAMES.flatMap((name) => [name, name])];
  const fill = {
    connections: 1,
    waves: 1,
    ...pipelines(
      1,
      () => words,
      () => `:${ENTRIES}\r\n`,
    ),
  };
  const load = pipelines(
    commands.length,
    (_key, at) => commands[at]![0](),
    (at) => commands[at]![1],
  );
  return { ...load, operations: 1, connections: 1, waves: 4, fill };
}

const ADD_MEMBER = [() => ['SADD', 'set', entryOf(added++)], ':1\r\n'] as const;
const ALL_FIELDS = `*2\r\n${bulk('0')}*${2 * ENTRIES}\r\n${NAMES.map((name) => bulk(name).repeat(2)).join('')}`;
const STRINGS = { ...strings(16, () => true), waves: Math.ceil(KEYS / 16 / CONNECTIONS) };
const SCRIPT = "redis.call('set', KEYS[1], ARGV[1]) return redis.call('expire', KEYS[1], 600)";
const QUORUM = '?consistency=quorum';

const SATURATED = {
  get: { waves: 14, ...gets() },
  put: { waves: 10, ...puts('', KEYS) },
  merge: { waves: 3, ...merges() },
  'merge-regions': { regions: 3, waves: 1, ...merges() },
  load: {
    waves: 1,
    connections: 3,
    operations: BATCH_KEYS,
    request: batches((index) => `u:${(Math.imul(index, 0x9e3779b1) >>> 0).toString(36)}`),
  },
  'redis-get': { waves: 16, fill: STRINGS, ...strings(1, () => false) },
  'redis-set': { waves: 10, ...strings(1, () => true) },
  'redis-get16': { waves: 4, fill: STRINGS, ...strings(16, () => false) },
  'redis-set16': { waves: 1, ...strings(16, () => true) },
  'redis-mixed16': { waves: 1, fill: STRINGS, ...strings(16, (at) => at % 2 === 0) },
  'redis-script': {
    waves: 2,
    ...pipelines(
      1,
      (key) => ['EVAL', SCRIPT, '1', key, VALUE],
      () => ':1\r\n',
    ),
  },
  'redis-srem': onLarge('set', [ADD_MEMBER, [() => ['SREM', 'set', entryOf(added - 1)], ':1\r\n']]),
  'redis-spop': onLarge('set', [ADD_MEMBER, [() => ['SPOP', 'set'], bulk('????????')]]),
  'redis-hset': onLarge('hash', [[() => ['HSET', 'hash', entryOf(added++ % ENTRIES), entryOf(added)], ':0\r\n']]),
  'redis-hscan': onLarge('hash', [[() => ['HSCAN', 'hash', '0'], ALL_FIELDS]]),
  'quorum-get': { regions: 3, waves: 8, ...gets(QUORUM) },
  'quorum-put': { regions: 3, waves: 4, ...puts('', KEYS, QUORUM) },
  'strong-get': {
    regions: 3,
    waves: 8,
    fill: { waves: Math.ceil(ACCOUNTS / CONNECTIONS), ...puts(STRONG, ACCOUNTS) },
    request: (index) => http('GET', `${STRONG}/kv/${keyOf(index, ACCOUNTS)}`),
  },
  'strong-put-alone': { waves: 6, ...puts(STRONG, ACCOUNTS) },
  'strong-put': { regions: 3, waves: 4, ...puts(STRONG, ACCOUNTS) },
  'put-id': { waves: 8, ...putsWithIds('', KEYS) },
  'strong-put-id': { regions: 3, waves: 4, ...putsWithIds(STRONG, ACCOUNTS) },
  'strong-hot-id': { regions: 3, waves: 4, ...putsWithIds(STRONG, 1) },
  'strong-first-put': { regions: 3, waves: 4, ...puts(STRONG, Number.MAX_SAFE_INTEGER) },
  transfer: { turns: 4, ...transfers(() => ({ 'Idempotency-Key': newIdempotencyKey() })) },
  'transfer-no-key': transfers(() => ({})),
  'stores-put': putsOnStores(1, 'any'),
  'stores-routed': putsOnStores(1, 'routed'),
  'copies-put': putsOnStores(3, 'any'),
  'copies-routed': putsOnStores(3, 'routed'),
  'zones-get': { ...THREE_ZONES, waves: 6, ...gets() },
  'zones-put': { ...THREE_ZONES, waves: 2, ...puts('', KEYS) },
  'postgres-get': { hasPostgres: true, waves: 6, ...gets() },
  'postgres-put': { hasPostgres: true, waves: 3, ...puts('', KEYS) },
} satisfies Record<string, Workload>;

/** The same requests one by one, at a rate that leaves the node idle in between. Each pays for a turn of the event loop, and for a commit. */
function paced(workload: Workload, wavesPerSecond: number): Workload {
  const rehearsal = { ...workload, connections: 4, waves: 4 * wavesPerSecond };
  return { ...workload, rehearsal, connections: 1, wavesPerSecond, waves: wavesPerSecond / 10 };
}

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  ...SATURATED,
  'paced-get': paced(SATURATED.get, 1_000),
  'paced-put': paced(SATURATED.put, 500),
  'paced-redis-get': paced(SATURATED['redis-get'], 1_000),
  'paced-redis-set': paced(SATURATED['redis-set'], 500),
  'paced-strong-put': paced(SATURATED['strong-put'], 200),
};
