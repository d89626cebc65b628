// One client's writes to one key take effect in the order of their calls.

import { setTimeout as sleep } from 'node:timers/promises';
import { type ClientOptions, MeridianClient, type Schema } from '@meridian/client';
import { ServedNode } from '@meridian/server/cli/served-node.testing';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { runs } from '../support/runs.ts';
import { batchingClient, keys } from './automatic-batching.testing.ts';

type Write = (client: MeridianClient, key: string) => Promise<unknown>;

const node = ServedNode.forEachTest();
const KEY = 'drafts/é 1';
const SLOW_SCHEMA: Schema = { '~standard': { validate: (value) => sleep(2, { value }) } };
const { signal } = new AbortController();

beforeEach(() => node.putNamespace('exact', { mode: 'strong' }));
afterEach(() => void vi.restoreAllMocks());

/** Keeps the next request from the node until `release` is called. */
function holdNextRequest() {
  const [arrived, held] = [Promise.withResolvers<void>(), Promise.withResolvers<undefined>()];
  node.intercept = () => {
    node.intercept = () => undefined;
    arrived.resolve();
    return held.promise;
  };
  return { arrived: arrived.promise, release: () => held.resolve(undefined) };
}

describe.each(['default', 'exact'])('in the namespace %s', (namespace) => {
  /** The key's value after `later` was called while the request of `earlier` was delayed. */
  async function valueAfter(earlier: Write, later: Write): Promise<unknown> {
    const client = await batchingClient(node, { namespace });
    const { arrived, release } = holdNextRequest();
    const writes = Promise.all([earlier(client, KEY), later(client, KEY)]);
    await arrived;
    // Other keys do not wait, and neither do reads.
    await client.put('other', 1);
    expect(await client.get(KEY)).toBeUndefined();
    release();
    await writes;
    return (await client.get(KEY))?.value;
  }

  it.each<[string, Write]>([
    ['large put', (client, key) => client.put(key, 'x'.repeat(300_000))],
    ['put with a schema', (client, key) => client.put(key, 1, { schema: SLOW_SCHEMA })],
    ['put of a blob', (client, key) => client.put(key, new Blob(['x']))],
    ['putRaw', (client, key) => client.putRaw(key, Uint8Array.of(1), 'image/png')],
    ['create', (client, key) => client.create(key, 1)],
    ['increment', (client, key) => client.increment(key)],
    ['batch', (client, key) => client.batch([{ op: 'put', key, value: 1 }])],
  ])('a delete follows a %s', async (_what, earlier) => {
    expect(await valueAfter(earlier, (client, key) => client.delete(key))).toBeUndefined();
  });

  it.each<[string, Write, unknown]>([
    ['a put', (client, key) => client.put(key, 2), 2],
    ['a put with a signal', (client, key) => client.put(key, 2, { signal }), 2],
    ['a put of a session', (client, key) => client.withSession().put(key, 2), 2],
    ['a put of another scope', (client, key) => client.withNamespace('none').put(key, 2, { namespace }), 2],
    ['a merge', (client, key) => client.merge(key, { b: 2 }), { a: 1, b: 2 }],
    ['an update', (client, key) => client.update(key, (value) => [value], { whole: true }), [{ a: 1 }]],
    ['a batch', (client, key) => client.batch([{ op: 'delete', key }]), undefined],
    ['a batch of texts', (client, key) => client.batchTexts([JSON.stringify({ op: 'delete', key })]), undefined],
    ['a prefix deletion', (client) => client.deletePrefix('drafts/é '), undefined],
  ])('%s follows a put', async (_what, later, expected) => {
    expect(await valueAfter((client, key) => client.put(key, { a: 1 }), later)).toEqual(expected);
  });

  it('200 puts of one key travel in a few requests, and each gets its own result', async () => {
    const client = await batchingClient(node, { namespace });
    const written = await Promise.all(keys(200).map((value) => client.put('k', value)));
    expect(node.requests.length).toBeLessThanOrEqual(6);
    expect(new Set(written.map(({ head }) => head.etag)).size).toBe(200);
    expect(await client.get('k')).toMatchObject({ value: 'k199', conflict: false });
  });

  it('the function of an update may write its key', async () => {
    const client = await batchingClient(node, { namespace, whole: true });
    await client.update<number>('k', async (value) => value ?? client.put('k', 5).then(() => 0));
    expect((await client.get('k'))?.value).toBe(5);
  });

  it('calls that are made at once end as if each was awaited', async () => {
    const client = await batchingClient(node, { namespace });
    const write = fc.tuple(fc.nat(9), fc.nat(99)).map(([kind, n]) => {
      const writes: Write[] = [
        (one, key) => one.delete(key).then(({ existed }) => existed),
        (one, key) => one.increment(key, { n }).then(() => true),
        (one, key) => one.merge(key, { m: n }).then(() => true),
        (one, key) => one.create(key, { n }).then(() => true),
        (one, key) => one.touch(key, null).then(Boolean),
        (one, key) => one.put(key, { n }, { schema: SLOW_SCHEMA }).then(({ isNew }) => isNew),
      ];
      return writes[kind] ?? ((one: MeridianClient, key: string) => one.put(key, { n }).then(({ isNew }) => isNew));
    });
    let programs = 0;
    const property = fc.property(fc.array(write, { minLength: 2, maxLength: 12, size: 'max' }), async (writes) => {
      const [awaited, concurrent] = [`awaited${++programs}`, `concurrent${programs}`];
      const outcomeOf = (one: Write, key: string) => one(client, key).catch(({ code }) => code);
      const expected = [];
      for (const one of writes) expected.push(await outcomeOf(one, awaited));
      expect(await Promise.all(writes.map((one) => outcomeOf(one, concurrent)))).toEqual(expected);
      expect((await client.get(concurrent))?.value).toEqual((await client.get(awaited))?.value);
    });
    await fc.assert(property, { numRuns: runs(25), endOnFailure: true });
  });
});

it('a write whose batch is delayed is not sent again ahead of the write before it', async () => {
  const client = await batchingClient(node, { namespace: 'exact', timeoutMs: 2_000 });
  const first = holdNextRequest();
  const earliest = client.put('k', { n: 1 }, { signal });
  const writes = [client.increment('k', { sum: 4 }), client.put('k', { n: 5 }), client.merge('k', { m: 1 })];
  const ends = Promise.allSettled(writes);
  await first.arrived;
  await sleep(300);
  const batch = holdNextRequest();
  first.release();
  await Promise.all([earliest, batch.arrived]);
  // The merge and the put stop waiting for the increment at the same time.
  await expect(writes[2]).rejects.toMatchObject({ wasSent: false });
  await sleep(100);
  batch.release();
  await ends;
  await vi.waitFor(async () => expect((await client.get('k'))?.value).toEqual({ n: 5 }));
  expect(node.requests.filter(({ method }) => method !== 'GET')).toHaveLength(2);
});

it('a transact follows a put', async () => {
  const client = await batchingClient(node, { namespace: 'exact' });
  await Promise.all([client.put('k', 5, { schema: SLOW_SCHEMA }), client.transact([{ op: 'increment', key: 'k' }])]);
  expect((await client.get('k'))?.value).toBe(6);
});

it('a restore from the ledger follows a put', async () => {
  const client = await batchingClient(node);
  await Promise.allSettled([client.put('k', 5, { schema: SLOW_SCHEMA }), client.restore('k', 'id')]);
  expect(node.requests.map(({ path }) => path.split('/').at(-1))).toEqual(['k', 'restore']);
});

it('a write that fails, before or after it is sent, releases its key', async () => {
  const client = await batchingClient(node);
  const ends = await Promise.allSettled([
    client.put('k', Number.NaN, { schema: SLOW_SCHEMA }),
    client.merge('k', {}),
    client.put('k', 1, { signal: AbortSignal.abort() }),
    client.put('k', 2),
  ]);
  expect(ends.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected', 'fulfilled']);
});

describe('over `fetch`, at a round trip of 200 ms', () => {
  function distantClient(options: Partial<ClientOptions> = {}) {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    onTestFinished(() => void vi.useRealTimers());
    const sent: { readonly value: unknown; readonly atMs: number }[] = [];
    const fetch: typeof globalThis.fetch = async (_url, init) => {
      sent.push({ value: JSON.parse(init?.body as string).value, atMs: performance.now() });
      await new Promise((resolve) => setTimeout(resolve, 200));
      return Response.json({}, { headers: { 'meridian-region': 'us' } });
    };
    return { client: new MeridianClient({ endpoint: 'http://a', fetch, ...options }), sent };
  }

  it.each([
    ['a few puts of one key are sent one after another', 4, [0, 200, 400, 600]],
    ['many puts of one key are sent together, except for the last', 200, [0, ...Array(198).fill(200), 400]],
  ])('%s', async (_what, count, timesMs) => {
    const { client, sent } = distantClient();
    const writes = Promise.all(keys(count).map((value) => client.put('k', value)));
    await vi.runAllTimersAsync();
    await writes;
    expect(sent).toEqual(keys(count).map((value, at) => ({ value, atMs: timesMs[at] })));
  });

  it('a write that never ends releases its key after its deadline', async () => {
    const { client, sent } = distantClient();
    void client.put('k', 1, { timeoutMs: 1_000, schema: { '~standard': { validate: () => new Promise(() => {}) } } });
    const later = client.put('k', 2);
    await vi.runAllTimersAsync();
    await later;
    expect(sent.map(({ value }) => value)).toEqual([2]);
  });
});
