import { HttpClient } from './http-client.ts';

export const KEYS = 20_000;
const VALUE_BYTES = 100;
const BATCH_OPERATIONS = 500;
const BATCHES_IN_FLIGHT = 4;
const FILL_IN_FLIGHT = 64;

/** A string that takes 100 bytes as JSON, including the quotes. */
export const VALUE = 'v'.repeat(VALUE_BYTES - 2);
export const ENVELOPE = JSON.stringify({ value: VALUE });
const WITH_TTL = JSON.stringify({ value: VALUE, ttl: 3600 });
const INCREMENT = JSON.stringify({ increment: 1 });

/** What the TypeScript client sends with every request. */
export const CLIENT_HEADERS = {
  Accept: 'application/json',
  'Accept-Encoding': 'zstd, gzip',
  'Meridian-Timeout': '10000',
};

export function keyOf(at: number): string {
  return `key-${at}`;
}

/** The kinds of requests that a load repeats. */
export const LOAD_KINDS = [
  'get',
  'put',
  'raw-get',
  'quorum-get',
  'quorum-put',
  'ttl-put',
  'increment',
  'register-get',
  'register-put',
  'etcd-get',
  'etcd-put',
] as const;
export type LoadKind = (typeof LOAD_KINDS)[number];

/** A namespace of mode strong. */
export const STRONG_NAMESPACE = 'bench';

export interface LoadRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'PATCH';
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

/**
 * The request for one of the keys. `keySet` is the prefix of the keys, so that loads with different prefixes share no
 * key.
 */
export function loadRequest(kind: LoadKind, at: number, keySet = ''): LoadRequest {
  const key = `${keySet}${keyOf(at)}`;
  if (kind === 'get' || kind === 'put') return keyRequest(kind, `/kv/${key}`);
  if (kind === 'raw-get') return keyRequest('get', `/kv/${key}?raw`);
  if (kind === 'quorum-get') return keyRequest('get', `/kv/${key}?consistency=quorum`);
  if (kind === 'quorum-put') return keyRequest('put', `/kv/${key}?consistency=quorum`);
  if (kind === 'ttl-put') return { method: 'PUT', path: `/kv/${key}`, body: WITH_TTL };
  if (kind === 'increment') return { method: 'PATCH', path: `/kv/${key}`, body: INCREMENT };
  if (kind === 'register-get') return keyRequest('get', `/namespaces/${STRONG_NAMESPACE}/kv/${key}`);
  if (kind === 'register-put') return keyRequest('put', `/namespaces/${STRONG_NAMESPACE}/kv/${key}`);
  const name = Buffer.from(key).toString('base64');
  if (kind === 'etcd-get') return { method: 'POST', path: '/v3/kv/range', body: JSON.stringify({ key: name }) };
  const value = Buffer.from(VALUE).toString('base64');
  return { method: 'POST', path: '/v3/kv/put', body: JSON.stringify({ key: name, value }) };
}

function keyRequest(kind: 'get' | 'put', path: string): LoadRequest {
  return kind === 'get' ? { method: 'GET', path } : { method: 'PUT', path, body: ENVELOPE };
}

/**
 * Writes `count` keys in batches: `prefix0`, `prefix1` and so on.
 * @throws Error if a write is rejected
 */
export async function writeKeys(http: HttpClient, url: string, prefix: string, count: number): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) {
      const from = next;
      next = Math.min(count, from + BATCH_OPERATIONS);
      const operations = Array.from({ length: next - from }, (_, at) => ({
        op: 'put',
        key: `${prefix}${from + at}`,
        value: VALUE,
      }));
      const { results } = await http.json<{ results: readonly { status: number }[] }>('POST', `${url}/kv/batch`, {
        operations,
      });
      const rejected = results.find(({ status }) => status >= 300);
      if (rejected) throw new Error(`A write in a batch was refused: ${JSON.stringify(rejected)}`);
    }
  };
  await Promise.all(Array.from({ length: BATCHES_IN_FLIGHT }, work));
}

export async function makeStrongNamespace(url: string): Promise<void> {
  const http = new HttpClient(1);
  await http.json('PUT', `${url}/namespaces/${STRONG_NAMESPACE}`, { mode: 'strong' });
  http.close();
}

/** Writes all keys, each with a request of its own. */
export async function fillBy(url: string, kind: LoadKind, keySet: string): Promise<void> {
  const http = new HttpClient(FILL_IN_FLIGHT);
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < KEYS) {
      const { method, path, body } = loadRequest(kind, next++, keySet);
      const { status, text } = await http.send(method, `${url}${path}`, body);
      if (status >= 300) throw new Error(`${kind}: ${status} ${text}`);
    }
  };
  await Promise.all(Array.from({ length: FILL_IN_FLIGHT }, work));
  http.close();
}
