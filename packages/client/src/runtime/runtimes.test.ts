import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { MeridianClient } from '../client.ts';
import { isInNextJs, randomFraction, uncachedRequests } from './runtimes.ts';

afterEach(() => vi.unstubAllGlobals());

/** A node that responds to each request with the number of requests so far. */
function countingNode() {
  const given: RequestInit[] = [];
  const fetch: typeof globalThis.fetch = async (_url, init = {}) =>
    Response.json({ value: given.push(init) }, { headers: { 'meridian-region': 'us-east' } });
  return { given, fetch };
}

/** Keeps responses under `keyOf` their request, unless that is `undefined`. */
function caching(keyOf: (url: string, init: RequestInit) => string | undefined): typeof fetch {
  const [node, kept] = [countingNode(), new Map<string, Promise<Response>>()];
  return async (url, init = {}) => {
    const key = keyOf(url as string, init);
    if (key === undefined) return node.fetch(url, init);
    if (!kept.has(key)) kept.set(key, node.fetch(url, init));
    return ((await kept.get(key)) as Response).clone();
  };
}

it.each([
  [
    'keeps responses by their URL unless caching is disabled',
    (url: string, { cache }: RequestInit) => (cache === 'no-store' ? undefined : url),
  ],
  [
    'keeps responses regardless of the cache settings',
    (url: string, { headers, body }: RequestInit) => JSON.stringify([url, headers, body]),
  ],
])('reaches a node with every call if fetch %s', async (_how, keyOf) => {
  const client = new MeridianClient({ endpoint: 'http://a', fetch: caching(keyOf) });
  expect([(await client.get('k'))?.value, (await client.get('k'))?.value]).toEqual([1, 2]);
  expect(await Promise.all([client.increment('k'), client.increment('k')])).toEqual([3, 4]);
});

it('leaves out the option `cache` where the runtime rejects it', async () => {
  class OldRequest extends Request {
    constructor(url: string, init: RequestInit) {
      if (init.cache !== undefined) throw new Error('The option is not implemented.');
      super(url, init);
    }
  }
  vi.stubGlobal('Request', OldRequest);
  const { given, fetch } = countingNode();
  await new MeridianClient({ endpoint: 'http://a', fetch }).get('k');
  expect(given[0]).not.toHaveProperty('cache');
});

it('lets a browser reuse its CORS preflights', async () => {
  const { given, fetch } = countingNode();
  vi.stubGlobal('location', {});
  vi.stubGlobal('process', undefined);
  const client = new MeridianClient({ endpoint: 'http://a', fetch });
  vi.unstubAllGlobals();
  await client.get('k');
  expect(given[0]).not.toHaveProperty('cache');
  expect(given[0]?.headers).not.toHaveProperty('meridian-nonce');
});

it.each([
  Object.assign(new Error('Dynamic server usage'), { digest: 'DYNAMIC_SERVER_USAGE' }),
  Object.assign(new Error('The page must be static'), { code: 'NEXT_STATIC_GEN_BAILOUT' }),
  Object.assign(new Error('Postponed'), { $$typeof: Symbol.for('react.postpone') }),
])('passes on what a framework throws from its fetch: $message', async (signal) => {
  for (const endpoints of [['http://a'], ['http://a', 'http://b']]) {
    const client = new MeridianClient({ endpoints, fetch: () => Promise.reject(signal) });
    await expect(client.get('k')).rejects.toBe(signal);
    await expect(client.increment('k')).rejects.toBe(signal);
    await expect(client.transaction((tx) => tx.put('k', 1))).rejects.toBe(signal);
    await expect(client.lock('k', () => 1)).rejects.toBe(signal);
  }
});

it.each([
  ['Node', { versions: {}, env: {} }, false],
  ['Next.js', { versions: {}, env: { NEXT_RUNTIME: 'nodejs' } }, true],
  ['Deno, whose environment it does not read', { versions: { deno: '2' }, env: { NEXT_RUNTIME: 'nodejs' } }, false],
  ['a browser', undefined, false],
])('knows whether it is in Next.js in %s', (_where, runtime, expected) => {
  vi.stubGlobal('process', runtime);
  const isIn = isInNextJs();
  vi.unstubAllGlobals();
  expect(isIn).toBe(expected);
});

it.each([
  ['nodejs', 0],
  ['', 1],
])('uses randomness for nonces and the choice of nodes only outside Next.js: "%s"', (runtime, calls) => {
  vi.stubEnv('NEXT_RUNTIME', runtime);
  onTestFinished(() => void vi.unstubAllEnvs().restoreAllMocks());
  const sources = [vi.spyOn(Math, 'random'), vi.spyOn(crypto, 'getRandomValues')];
  uncachedRequests()();
  randomFraction();
  expect(sources.map(({ mock }) => mock.calls.length)).toEqual([calls, calls]);
});
