import { AsyncLocalStorage } from 'node:async_hooks';
import { MeridianClient } from '@meridian/client';
import { batchingOver } from '@meridian/client/transport/network.testing';
import { ServedNode } from '@meridian/server/cli/served-node.testing';
import { TWO_REGIONS } from '@meridian/server/node/simulated-node.testing';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  batchingClient,
  isAutomatic,
  keys,
  preventHedging,
  replyWith,
  sizesOf,
  skipTime,
  values,
} from './automatic-batching.testing.ts';

const node = ServedNode.forEachTest();
const sizes = () => sizesOf(node).toSorted((one, other) => other - one);

beforeEach(preventHedging);
afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

describe('the calls of one event loop turn', () => {
  it('go in batches of at most 100, reads apart from writes, and a lone call as it is', async () => {
    const client = await batchingClient(node);
    await Promise.all([...keys(130).map((key) => client.put(key, key)), client.get('a'), client.get('b')]);
    await client.get('k1');
    expect(sizes()).toEqual([100, 30, 2, 1]);
    expect(await values(client, 130)).toEqual(keys(130));
  });

  it('of a new client are batched once the first has its response', async () => {
    const client = new MeridianClient({ endpoint: node.endpoint, maxInFlight: 20 });
    await values(client, 500);
    expect(sizes().slice(0, 3)).toEqual([100, 100, 1]);
  });

  it('wait in the client if they fill more than 16 batches', async () => {
    const client = await batchingClient(node);
    const held = Promise.withResolvers<void>();
    node.intercept = () => held.promise.then(() => replyWith(Array(100).fill({ status: 404, code: 'KEY_NOT_FOUND' })));
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const reads = values(client, 1_800);
    while (node.requests.length < 16) await new Promise(setImmediate);
    for (let turns = 20; turns > 0; turns--) await new Promise(setImmediate);
    expect(sizes().filter((size) => size === 100)).toHaveLength(16);
    vi.useRealTimers();
    held.resolve();
    expect(await reads).toHaveLength(1_800);
  });

  it('count toward that limit if their batches are cut by length', async () => {
    const client = await batchingClient(node);
    const held = Promise.withResolvers<undefined>();
    node.intercept = () => held.promise;
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const writes = Promise.all(keys(400).map((key) => client.put(key, 'x'.repeat(8_000))));
    while (node.requests.length < 16) await new Promise(setImmediate);
    for (let turns = 20; turns > 0; turns--) await new Promise(setImmediate);
    expect(node.requests).toHaveLength(16);
    vi.useRealTimers();
    held.resolve(undefined);
    expect(await writes).toHaveLength(400);
  });

  it.each<[string, (client: MeridianClient) => Promise<unknown>, unknown]>([
    ['put', (client) => client.put('k1750', 'second'), 'second'],
    ['delete', (client) => client.delete('k1750'), undefined],
    ['put with a signal', (client) => client.put('k1750', 'second', { signal: AbortSignal.timeout(60_000) }), 'second'],
    ['batch', (client) => client.batch([{ op: 'delete', key: 'k1750' }]), undefined],
  ])('of a burst are not overtaken by a later %s', async (_what, correct, expected) => {
    const client = await batchingClient(node, { timeoutMs: 30_000 });
    const burst = Promise.all(keys(1_800).map((key) => client.put(key, 'first')));
    await new Promise(setImmediate);
    await Promise.all([burst, correct(client)]);
    expect((await client.get('k1750'))?.value).toBe(expected);
  });

  it('of a burst delay a later call only until its timeout or abort', async () => {
    const client = await batchingClient(node);
    const held = Promise.withResolvers<undefined>();
    node.intercept = () => held.promise;
    const burst = Promise.all(keys(100).map((key) => client.put(key, 'first')));
    await new Promise(setImmediate);
    await expect(client.put('k1', 2, { timeoutMs: 20 })).rejects.toMatchObject({ wasSent: false, isTimeout: true });
    await expect(client.put('k1', 3, { signal: AbortSignal.timeout(5) })).rejects.toMatchObject({
      name: 'TimeoutError',
    });
    held.resolve(undefined);
    await burst;
    expect((await client.get('k1'))?.value).toBe('first');
  });

  it('are sent in the async context of one of their own callers', async () => {
    const user = new AsyncLocalStorage<string>();
    const senders: unknown[] = [];
    const traced: typeof fetch = (url, init) => {
      senders.push([user.getStore(), /ada|bob/.exec(init?.body as string)?.[0]]);
      return fetch(url, init);
    };
    const client = await batchingClient(node, { ...batchingOver(traced, { isTraced: true }), consistency: 'eventual' });
    senders.length = 0;
    const read = (name: string, own = client.withSession()) => Promise.all([own.get(`${name}1`), own.get(`${name}2`)]);
    await Promise.all(['ada', 'bob'].map((name) => user.run(name, () => read(name))));
    expect(senders).toEqual([
      ['ada', 'ada'],
      ['bob', 'bob'],
    ]);
  });

  it('keep their id if they write, and meet a rate limit', async () => {
    const client = await batchingClient(node);
    const limited = { status: 429, body: { code: 'RATE_LIMITED', limit: 'perToken' }, headers: { 'retry-after': '0' } };
    node.intercept = () => (node.requests.length === 1 ? limited : undefined);
    expect(await Promise.all(keys(3).map((key) => client.increment(key)))).toEqual([1, 1, 1]);
    expect([sizes(), new Set(node.requests.map(({ headers }) => headers.accept)).size]).toEqual([[3, 3], 1]);
  });

  it('stay together while their node is overloaded', async () => {
    const client = await batchingClient(node);
    const overloaded = {
      status: 429,
      body: { code: 'RATE_LIMITED', limit: 'nodeLoad' },
      headers: { 'retry-after': '0' },
    };
    node.intercept = () => (node.requests.length === 1 ? overloaded : undefined);
    await values(client, 3);
    expect(sizes()).toEqual([3, 3]);
  });

  it('are still batched after an invalid call', async () => {
    const client = await batchingClient(node);
    const ends = await Promise.allSettled([client.put('a', 1, { ttlSeconds: -1 }), client.put('b', 1)]);
    await values(client, 3);
    expect([ends.map(({ status }) => status), sizesOf(node)]).toEqual([
      ['rejected', 'fulfilled'],
      [2, 1, 1, 3],
    ]);
  });

  it('share a batch although they come from different callbacks', async () => {
    const client = await batchingClient(node);
    await Promise.all(keys(3).map((key) => new Promise((resolve) => setImmediate(() => resolve(client.get(key))))));
    expect(sizes()).toEqual([3]);
  });

  it('are sent although timers are fake', async () => {
    // The node in this process needs the real ones.
    const endingFakes: typeof fetch = (url, init) => {
      vi.useRealTimers();
      return fetch(url, init);
    };
    const client = await batchingClient(node, batchingOver(endingFakes));
    vi.useFakeTimers({ toFake: ['setImmediate', 'queueMicrotask', 'setTimeout'] });
    const reads = values(client, 3);
    expect([await reads, sizes()]).toEqual([Array(3).fill(undefined), [3]]);
  });

  it('never make a batch that exceeds the body limit of a proxy', async () => {
    const client = await batchingClient(node);
    await Promise.all(keys(40).map((key) => client.put(key, '日'.repeat(8_000))));
    expect(Math.max(...node.requests.map(({ body }) => Buffer.byteLength(body)))).toBeLessThan(400_000);
    expect(sizes()).toEqual([16, 16, 8]);
  });

  it.each<[string, object]>([
    ['autoBatch: false', { autoBatch: false }],
    ['maxInFlight: 1', { maxInFlight: 1 }],
    ["an application's fetch", { fetch: (url: string, init: RequestInit) => fetch(url, init) }],
  ])('go singly with %s', async (_what, options) => {
    await values(await batchingClient(node, options), 2);
    expect(sizes()).toEqual([1, 1]);
  });

  it.each<[string, (client: MeridianClient, key: string) => Promise<unknown>]>([
    ['a signal', (client, key) => client.get(key, { signal: new AbortController().signal })],
    ['large values', (client, key) => client.put(key, 'x'.repeat(9_000))],
    ['different timeouts', (client, key) => client.get(key, { timeoutMs: key === 'k0' ? 5_000 : 6_000 })],
    ['different namespaces', (client, key) => client.get(key, { namespace: key === 'k0' ? 'default' : 'other' })],
    ['different levels', (client, key) => client.get(key, { consistency: key === 'k0' ? 'session' : 'quorum' })],
    [
      'different bounds on staleness',
      (client, key) => client.get(key, { maxStalenessMs: key === 'k0' ? 5_000 : 6_000 }),
    ],
  ])('go singly if they have %s', async (_what, call) => {
    await node.putNamespace('other');
    const client = await batchingClient(node);
    await client.get('any', { namespace: 'other' });
    node.requests.length = 0;
    await Promise.allSettled(keys(2).map((key) => call(client, key)));
    expect(sizes()).toEqual([1, 1]);
  });

  it('are never sent with the token of another caller', async () => {
    const user = new AsyncLocalStorage<string>();
    const client = await batchingClient(node, { token: () => user.getStore() ?? 'nobody' });
    await Promise.all(['ada', 'bob', 'ada'].map((name) => user.run(name, () => client.get(name))));
    const sent = node.requests.map(({ headers, body, path }) => [
      headers.authorization,
      /ada|bob/.exec(body + path)?.[0],
    ]);
    expect([sent.toSorted((one, other) => String(one).localeCompare(String(other))), sizes()]).toEqual([
      ['ada', 'bob'].map((name) => [`Bearer ${name}`, name]),
      [2, 1],
    ]);
  });

  it.each([undefined, async () => 'token'])(
    'are not overtaken by calls that cannot be batched (token: %s)',
    async (token) => {
      const sent: string[] = [];
      const recording: typeof fetch = (url, init) => {
        sent.push(`${init?.method}${new URL(url as string).search}`);
        return fetch(url, init);
      };
      const client = await batchingClient(node, { ...batchingOver(recording), token });
      await Promise.all([client.delete('k'), client.put('large', 'x'.repeat(9_000)), client.listPage({})]);
      expect(sent.slice(1)).toEqual(['POST?method=DELETE', 'POST?method=PUT', 'GET']);
    },
  );

  it('go on beside one with a context that is longer than a batch', async () => {
    const client = await batchingClient(node);
    const ends = await Promise.allSettled([client.put('a', 1, { context: 'A'.repeat(140_000) }), client.put('b', 1)]);
    expect(ends.map(({ status }) => status)).toEqual(['rejected', 'fulfilled']);
  });

  it('do not wait for an offer while no node can be reached', async () => {
    const rejected = () => Promise.reject(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }));
    const client = new MeridianClient({ endpoint: node.endpoint, ...batchingOver(rejected) });
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    for (const key of keys(310)) await expect(client.get(key)).rejects.toHaveProperty('wasSent', false);
  });
});

describe('each call of a batch', () => {
  it('has its own result or error, also after another has thrown', async () => {
    const client = await batchingClient(node);
    await node.put('text', '"words"');
    const ends = await Promise.allSettled([
      client.increment('k0', 5),
      client.put('k1', Number.NaN),
      client.increment('text'),
      client.increment('k2', 2n ** 70n),
      client.delete('k3'),
    ]);
    expect(ends.map((end) => (end.status === 'fulfilled' ? end.value : end.reason.code))).toMatchObject([
      5,
      'INVALID_BODY',
      'WRONG_TYPE',
      2n ** 70n,
      { existed: false },
    ]);
    expect(sizes()).toEqual([4]);
  });

  it('keeps the digits of a large integer for its next write', async () => {
    const client = await batchingClient(node);
    await node.put('k0', '{"id":12345678901234567891}');
    const [read] = await values(client, 2);
    await client.put('k0', read);
    expect([sizes(), (await node.values()).get('k0')?.bytes.toString()]).toEqual([
      [2, 1],
      '{"id":12345678901234567891}',
    ]);
  });

  it('is repeated alone if its value does not fit into the response', async () => {
    const client = await batchingClient(node);
    await node.put('k1', '"large"');
    const results = [
      { status: 404, code: 'KEY_NOT_FOUND' },
      { status: 413, code: 'VALUE_TOO_LARGE' },
    ];
    node.intercept = (_method, _url, body) => (isAutomatic(body) ? replyWith(results) : undefined);
    expect([await values(client, 2), sizes()]).toEqual([
      [undefined, 'large'],
      [2, 1],
    ]);
  });

  it.each([
    [100, undefined],
    [3_000, 'zstd'],
  ])('is compressed only if it would be on its own: %i bytes', async (length, coding) => {
    const client = await batchingClient(node);
    for (const key of keys(20)) await node.put(key, `"${'x'.repeat(length)}"`);
    // Reads that outlast a time slice are sent in parts, which are never compressed.
    const nowMs = performance.now();
    vi.spyOn(performance, 'now').mockReturnValue(nowMs);
    expect(await values(client, 20)).toEqual(Array(20).fill('x'.repeat(length)));
    expect(node.requests.map(({ answerHeaders: responseHeaders }) => responseHeaders?.['content-encoding'])).toEqual([
      coding,
    ]);
  });

  it('is returned, resent or in doubt by its own result', async () => {
    const client = await batchingClient(node);
    const results = [
      { status: 409, code: 'KEY_EXISTS' },
      { status: 503, code: 'QUORUM_UNAVAILABLE' },
      { status: 504, code: 'OUTCOME_UNKNOWN' },
    ];
    node.intercept = (_method, _url, body) => (isAutomatic(body) ? replyWith(results) : undefined);
    expect([await Promise.allSettled(keys(3).map((key) => client.increment(key))), sizes()]).toMatchObject([
      [{ reason: { code: 'KEY_EXISTS' } }, { value: 1 }, { reason: { code: 'OUTCOME_UNKNOWN', retry: 'check' } }],
      [3, 1],
    ]);
  });

  it('does not begin after its deadline', async () => {
    const client = await batchingClient(node);
    const { keyValues } = node.simulated.service;
    const writeEach = keyValues.writeEach.bind(keyValues);
    keyValues.writeEach = (...given) => {
      skipTime(10_001);
      return writeEach(...given);
    };
    // The writes of one key begin one after the other, and increments always share a batch.
    const ends = await Promise.allSettled([client.increment('k'), client.increment('k')]);
    expect([ends, (await client.get('k'))?.value]).toMatchObject([
      [{ status: 'fulfilled' }, { reason: { code: 'RATE_LIMITED' } }],
      1,
    ]);
  });

  it('names the region that has served it', async () => {
    await node.reset({ regions: TWO_REGIONS });
    await node.putNamespace('far', { placement: { 'eu-central': 1 } });
    const client = await batchingClient(node, { namespace: 'far' });
    const written = await Promise.all(keys(2).map((key) => client.put(key, 1)));
    expect(written.map(({ head }) => head.region)).toEqual(['eu-central', 'eu-central']);
    expect(node.requests[0]?.answerHeaders).toHaveProperty('meridian-forwarded');
    expect([await values(client, 2), sizesOf(node)]).toEqual([
      [1, 1],
      [2, 2],
    ]);
  });

  it('goes on after its namespace has become a strong one', async () => {
    await node.putNamespace('shop');
    const client = await batchingClient(node, { namespace: 'shop' });
    await client.dropNamespace('shop');
    await node.putNamespace('shop', { mode: 'strong' });
    node.requests.length = 0;
    const written = await Promise.all(keys(2).map((key) => client.put(key, 1)));
    expect([written.map(({ head }) => head.version !== undefined), sizes()]).toEqual([[true, true], [2]]);
  });

  it('goes on after its namespace has become an eventual one', async () => {
    await node.putNamespace('shop', { mode: 'strong' });
    const client = await batchingClient(node, { namespace: 'shop' });
    await client.dropNamespace('shop');
    await node.putNamespace('shop');
    await Promise.all(keys(3).map(() => client.increment('n')));
    expect((await client.get('n'))?.value).toBe(3);
  });
});

describe('a batch of writes that fails as a whole', () => {
  const problem = (status: number, body: object) => () =>
    Response.json(body, { status, headers: { 'meridian-region': 'us-east', 'retry-after': '60' } });
  const failure = (code: string) => () => Promise.reject(Object.assign(new Error(code), { code }));

  /** Returns a function that makes two writes, of which a batch meets `fault`. */
  async function faultyWrites() {
    let currentFault: (() => Response | Promise<Response>) | undefined;
    let isBatched = false;
    const faulty: typeof fetch = async (url, init) => {
      isBatched ||= isAutomatic(init?.body);
      return (isAutomatic(init?.body) ? currentFault?.() : undefined) ?? fetch(url, init);
    };
    const client = await batchingClient(node, batchingOver(faulty));
    return async (fault?: typeof currentFault) => {
      [currentFault, isBatched] = [fault, false];
      return { ends: await Promise.allSettled(keys(2).map((key) => client.increment(key))), isBatched };
    };
  }

  it.each([
    [
      'the node does not know its fields',
      problem(400, { code: 'INVALID_BODY', detail: 'The unknown field "sessions".' }),
      { value: 1 },
      true,
    ],
    ['a rate limit rejects it', problem(429, { code: 'RATE_LIMITED' }), { reason: { code: 'RATE_LIMITED' } }, true],
    [
      'its node is overloaded',
      problem(429, { code: 'RATE_LIMITED', limit: 'nodeLoad' }),
      { reason: { code: 'RATE_LIMITED' } },
      false,
    ],
    ['another server responds', () => new Response('Welcome'), { reason: { code: 'NOT_MERIDIAN' } }, true],
    ['no node is reached', failure('ECONNREFUSED'), { reason: { wasSent: false } }, false],
    ['its connection breaks', failure('ECONNRESET'), { reason: { wasSent: true } }, false],
  ])(
    'is resent singly only if that is safe, and pauses batching if it may be the cause: %s',
    async (_what, fault, end, pauses) => {
      const write = await faultyWrites();
      expect((await write(fault)).ends).toMatchObject([end, end]);
      expect((await write()).isBatched).toBe(!pauses);
    },
  );

  it('pauses batching once the connection of the next batch breaks too', async () => {
    const [write, broken] = [await faultyWrites(), failure('ECONNRESET')];
    const batched = [];
    for (const fault of [broken, undefined, broken, broken, undefined]) batched.push((await write(fault)).isBatched);
    expect(batched).toEqual([true, true, true, true, false]);
  });

  it('gives each call its own error', async () => {
    const { ends } = await (await faultyWrites())(failure('ECONNRESET'));
    expect(new Set(ends.map((end) => (end as PromiseRejectedResult).reason)).size).toBe(2);
  });
});

describe('a batch that a gateway', () => {
  const increments = (client: MeridianClient) => Promise.allSettled(keys(2).map((key) => client.increment(key)));

  it.each([400, 403, 413, 429])(
    'rejects with %i is sent singly, and so are all calls for ten seconds',
    async (status) => {
      const client = await batchingClient(node);
      node.intercept = (_method, _url, body) => (isAutomatic(body) ? { status } : undefined);
      await increments(client);
      expect([await increments(client), sizes()]).toMatchObject([
        [{ value: 2 }, { value: 2 }],
        [2, 1, 1, 1, 1],
      ]);
      node.intercept = () => undefined;
      skipTime(10_000);
      await increments(client);
      expect(sizesOf(node).at(-1)).toBe(2);
    },
  );

  it.each([
    [{ status: 502 }, { retry: 'check' }],
    [{ status: 200, raw: Buffer.from('Welcome') }, { wasSent: true }],
  ])('responds to with %j is not repeated, unless it only reads', async (reply, reason) => {
    const [writer, reader] = [await batchingClient(node), await batchingClient(node)];
    node.intercept = (_method, _url, body) => (isAutomatic(body) ? reply : undefined);
    expect(await increments(writer)).toMatchObject([{ reason }, { reason }]);
    expect([sizes().includes(1), await values(reader, 2)]).toEqual([false, [undefined, undefined]]);
  });
});
