// What `update` does about concurrent values and deletes.

import { MeridianClient, type UpdateOptions } from '@meridian/client';
import { ServedNode } from '@meridian/server/cli/served-node.testing';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { batchingClient } from './automatic-batching.testing.ts';

type Fields = Record<string, unknown>;

const node = ServedNode.forEachTest();
const COMBINED = { merge: (values: readonly Fields[]): Fields => Object.assign({}, ...values) };
const CHOICES: readonly UpdateOptions<Fields>[] = [{ merge: 'fields' }, COMBINED, { whole: true }];
const setB = (value?: Fields): Fields => ({ ...value, b: 2 });
let client: MeridianClient;

beforeEach(async () => {
  await node.putNamespace('exact', { mode: 'strong' });
  await node.putNamespace('latest', { conflict: 'lww' });
  client = new MeridianClient({ endpoint: node.endpoint });
});

async function putSiblings(...values: unknown[]): Promise<void> {
  for (const value of values) await client.put('k', value, { context: '', overlap: 'keep' });
}

async function storedValues(): Promise<unknown[]> {
  const entry = await client.get('k');
  return (entry?.siblings ?? (entry ? [entry] : [])).map(({ value }) => value);
}

describe('without a choice', () => {
  it.each(['default', 'latest'])('fails in %s before it calls its function, also in a batch', async (namespace) => {
    const batching = await batchingClient(node, { namespace });
    await batching.put('k', { a: 1 });
    const update = (key: string) => batching.update(key, () => expect.unreachable()).catch((error: unknown) => error);
    const errors = [await update('k'), await update('new'), ...(await Promise.all(['k', 'new'].map(update)))];
    const detail = expect.stringMatching(/`merge: 'fields'`.*`merge: \(values\).*`whole: true`.*strong namespace/);
    expect(errors).toMatchObject(Array(4).fill({ code: 'INVALID_PARAMETER', detail }));
  });

  it.each([{}, ...CHOICES])('works in a strong namespace, as with %o', async (choice) => {
    const exact = client.withNamespace('exact');
    await Promise.all([1, 2, 3].map((n) => exact.update<Fields>('k', (value) => ({ ...value, [n]: n }), choice)));
    expect((await exact.get('k'))?.value).toEqual({ 1: 1, 2: 2, 3: 3 });
  });

  it("takes the client's, which that of a call replaces", async () => {
    const byFields = new MeridianClient({ endpoint: node.endpoint, merge: 'fields' }).withSession();
    expect((await byFields.update('k', setB)).value).toEqual({ b: 2 });
    await expect(byFields.update('n', () => 1)).rejects.toThrow('not an object');
    expect((await byFields.update('n', () => 1, { whole: true })).value).toBe(1);
  });
});

it.each<[string, UpdateOptions<Fields>]>([
  ['contradicts', { merge: 'fields', whole: true }],
  ['lww', { whole: true, namespace: 'latest' }],
  ['create: false', { whole: true, create: false }],
  ['create: false', { ...COMBINED, create: false }],
  ['contentType', { merge: 'fields', contentType: 'application/ld+json' }],
  ['has no value', { merge: 'fields', create: false }],
])('rejects what it could not keep: %s (%#)', async (problem, options) => {
  await expect(client.update('k', setB, options)).rejects.toThrow(problem);
  expect([(await node.values()).size, (await node.values('latest')).size]).toEqual([0, 0]);
});

it('rejects a merge function under last writer wins, which would never call it', async () => {
  const updating = client.update('k', setB, { ...COMBINED, namespace: 'latest' });
  await expect(updating).rejects.toMatchObject({ code: 'INVALID_PARAMETER', detail: expect.stringContaining('`lww`') });
  expect(await client.get('k', { namespace: 'latest' })).toBeUndefined();
});

describe('of a key with siblings', () => {
  it('combines them with a function', async () => {
    await putSiblings({ tea: 1 }, { jam: 1 });
    await client.update('k', setB, COMBINED);
    expect(await storedValues()).toEqual([{ tea: 1, jam: 1, b: 2 }]);
  });

  it.each<UpdateOptions<Fields>>([{ whole: true }, { merge: 'fields' }])(
    'fails with %o instead of overwriting one, and returns them',
    async (choice) => {
      await putSiblings({ b: 0 }, { b: 1 });
      const error = await client.update('k', setB, choice).catch((thrown) => thrown);
      expect(error).toMatchObject({
        code: 'UNRESOLVED_CONFLICT',
        siblings: [{ value: { b: 1 } }, { value: { b: 0 } }],
      });
      expect(await storedValues()).toEqual([{ b: 1 }, { b: 0 }]);
    },
  );

  it('reports equal ones too, because each may have added the same amount', async () => {
    await putSiblings({ count: 6 }, { count: 6 });
    await expect(client.update('k', setB, { whole: true })).rejects.toMatchObject({ code: 'UNRESOLVED_CONFLICT' });
    expect(await storedValues()).toEqual([{ count: 6 }, { count: 6 }]);
  });

  it('changes a field that is not in conflict in all of them', async () => {
    await putSiblings({ a: 0 }, { a: 1 });
    await client.update('k', setB, { merge: 'fields' });
    expect(await storedValues()).toEqual([
      { a: 1, b: 2 },
      { a: 0, b: 2 },
    ]);
  });
});

describe('of a key that is deleted during the call', () => {
  async function updateWhileDeleted(options: UpdateOptions<Fields>): Promise<unknown> {
    const { namespace } = options;
    await client.put('k', { a: 1 }, { namespace });
    const change = async (value?: Fields) => {
      if (value) await client.delete('k', { namespace });
      return setB(value);
    };
    await client.update('k', change, options);
    return (await client.get('k', { namespace }))?.value;
  }

  it.each(CHOICES)('fails with %o', async (choice) => {
    await expect(updateWhileDeleted(choice)).rejects.toMatchObject({ code: 'KEY_NOT_FOUND' });
    expect(await storedValues()).toEqual([]);
  });

  it.each([...CHOICES.map((choice) => ({ ...choice, create: true })), { namespace: 'exact' }])(
    'starts again from no value with %o',
    async (options) => expect(await updateWhileDeleted(options)).toEqual({ b: 2 }),
  );
});

it.each(CHOICES)('writes an unchanged value with %o, so that a TTL is renewed', async (choice) => {
  await client.put('k', { a: 1 });
  await client.update<Fields>('k', (value = {}) => value, { ...choice, ttlSeconds: 60 });
  expect(await client.get('k')).toMatchObject({ value: { a: 1 }, expiresAt: expect.any(String) });
});

it('does not queue its retries behind those of the same key in another namespace', async () => {
  await node.putNamespace('other');
  /** Updates the key, loses its first attempt, and calls `during` in its second. */
  const retried = (scoped: MeridianClient, during: () => Promise<unknown>) => {
    const step = vi.fn(during).mockImplementationOnce(() => scoped.put('k', 1));
    return scoped.update<number>('k', (value = 0) => step().then(() => value + 1), { whole: true });
  };
  const inner = () => retried(client.withNamespace('other'), async () => undefined);
  expect((await retried(client, inner)).value).toBe(2);
});
