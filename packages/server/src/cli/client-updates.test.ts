// The client's `update` against a node of a simulated cluster, while another region writes.

import { MeridianClient } from '@meridian/client/client';
import type { Edit } from '@meridian/core/record/edits/edit';
import { describe, expect, it } from 'vitest';
import { optionsOf } from '../node/cluster.testing.ts';
import type { KeyMutation } from '../node/service/key-values.ts';
import { TWO_REGIONS } from '../node/simulated-node.testing.ts';
import { ServedNode } from './served-node.testing.ts';

type Value = Record<string, unknown>;

const node = ServedNode.forEachTest({ regions: TWO_REGIONS });
const client = () => new MeridianClient({ endpoint: node.endpoint });
const json = (value: unknown) => Buffer.from(JSON.stringify(value));
const edit = (edit: Edit) => ({ kind: 'edit', edit }) as const;
const merging = (fields: Value) => edit({ kind: 'merge', patch: json(fields), create: true });
const putting = (value: unknown) =>
  ({ kind: 'put', value: { body: json(value), contentType: 'application/json' } }) as const;
const counting = edit({ kind: 'increment-fields', steps: json({ visits: 1 }) });
const setting = (fields: Value) => client().update<Value>('key', (old) => ({ ...old, ...fields }));
const shown = async () => (await client().get('key'))?.value;

/** Writes in the other region, and gives that the time to arrive. */
function abroad(action: KeyMutation['action']): Promise<void> {
  return node.simulated.onCluster(async (cluster) => {
    await cluster.time.sleep(300);
    const { keyValues } = cluster.node('eu-central-1').service;
    await keyValues.writeEach('default', [{ key: 'key', action, context: undefined }], optionsOf());
    await cluster.time.sleep(300);
  });
}

async function concurrently(there: KeyMutation['action'], here: () => Promise<unknown>): Promise<void> {
  await node.simulated.onCluster((cluster) =>
    cluster.time.sleep(300).then(() => cluster.split('us-east-1', 'eu-central-1')),
  );
  await abroad(there);
  await here();
  await node.simulated.onCluster((cluster) => {
    cluster.heal();
    return cluster.settle();
  });
}

describe('an update', () => {
  it.each([
    [{ a: 1, b: { c: 2, d: [1] } }, { b: { d: [1], c: 3 } }, '{"merge":{"a":null,"b":{"c":3}}}'],
    [{ a: null, b: 1 }, { a: null, b: [null] }, '{"merge":{"b":[null]}}'],
    [{ a: 1, b: { c: 1 } }, { a: {}, b: {} }, '{"merge":{"a":{},"b":{"c":null}}}'],
    [{ a: 1 }, { a: 1 }, '{"merge":{}}'],
    [{ a: 1 }, {}, '{"merge":{"a":null}}'],
    [undefined, {}, '{"merge":{},"create":true}'],
    [{}, JSON.parse('{"__proto__":{"a":1},"constructor":2}'), '{"merge":{"__proto__":{"a":1},"constructor":2}}'],
    [{ a: 1 }, { a: { b: null } }, '{"value":{"a":{"b":null}},"expiresAt":null}'],
    [[1], { a: 1 }, '{"value":{"a":1},"expiresAt":null}'],
  ])('from %j to %j sends %s', async (before, after, body) => {
    if (before) await client().put('key', before);
    await client().update('key', () => after);
    expect(node.requests.at(-1)?.body).toBe(body);
    expect(await shown()).toEqual(after);
  });

  it('may change its argument, and keeps long integers and the lifetime', async () => {
    const { expiresAt } = await client().putText('key', '{"ids":[12345678901234567891],"n":1.0}', {
      ttlSeconds: 3_600,
    });
    await client().update<{ ids: number[] }>('key', (old = { ids: [] }) => {
      old.ids.push(2);
      return old;
    });
    expect(String((await node.values()).get('key')?.bytes)).toBe('{"ids":[12345678901234567891,2],"n":1.0}');
    expect(await client().get('key')).toMatchObject({ expiresAt });
  });

  it('writes a value whole that is too large for a merge', async () => {
    await setting({ text: 'x'.repeat(1_100_000) });
    await setting({ n: 1 });
    expect(await shown()).toMatchObject({ n: 1 });
  });

  it('writes whole beside nodes that cannot check a merge', async () => {
    const refusal = { status: 400, body: { code: 'INVALID_PARAMETER', detail: 'unknown' } };
    node.intercept = () => (node.requests.at(-1)?.headers['meridian-overlap'] === 'refuse-all' ? refusal : undefined);
    await setting({ n: 1 });
    expect(node.requests.at(-1)).toMatchObject({ method: 'PUT', headers: { 'meridian-overlap': 'refuse' } });
  });
});

describe('an update beside a concurrent write', () => {
  it.each([
    ['another field', merging({ city: 'new' }), { name: 'new', city: 'new', visits: 1 }],
    ['an increment', counting, { name: 'new', visits: 2 }],
    ['a delete', { kind: 'delete' } as const, undefined],
  ])('keeps %s', async (_what, there, expected) => {
    await setting({ name: 'old', visits: 1 });
    await concurrently(there, () => setting({ name: 'new' }));
    expect(await shown()).toEqual(expected);
  });

  it('piles up no siblings', async () => {
    for (let round = 0; round < 5; round++) await concurrently(merging({ at: -round }), () => setting({ at: round }));
    expect((await client().get('key'))?.siblings).toHaveLength(2);
  });

  it('goes back to merging once whole values have piled up', async () => {
    for (const count of [1, 2, 3, 4]) await client().put('key', { count }, { context: '' });
    await setting({ count: 5 });
    expect(node.requests.at(-1)?.method).toBe('PATCH');
  });

  it('is not overwritten by the update of an older client', async () => {
    const { context } = await client().put('key', { count: 0 });
    await setting({ count: 1 });
    await expect(client().put('key', { count: 1 }, { context, overlap: 'refuse' })).rejects.toThrow('CONDITION_FAILED');
  });

  it('leaves a sibling what only that one has', async () => {
    await concurrently(putting({ items: ['tea'] }), () => client().put('key', { items: ['milk'] }));
    await setting({ items: ['milk', 'bread'] });
    expect((await client().get('key'))?.siblings).toMatchObject([
      { value: { items: ['milk', 'bread'] } },
      { value: { items: ['tea'] } },
    ]);
  });
});

describe('an update during which a write arrives', () => {
  it.each([
    ['fields', 1],
    ['the whole value', null],
  ])('runs again before it writes %s', async (_what, note) => {
    await setting({ password: 'old' });
    await client().update<Value>('key', async (old) => {
      if (old?.password === 'old') await abroad(putting({ password: 'new' }));
      return { ...old, note, seen: old?.password };
    });
    expect(await client().get('key')).toMatchObject({ value: { password: 'new', seen: 'new' }, conflict: false });
  });

  it.each([
    ['merged', merging],
    ['put', putting],
  ])('shows a conflict with a field that was %s during its last try', async (_how, write) => {
    await setting({ tag: 0 });
    await client().update<Value>('key', async (old) => {
      await abroad(write({ tag: Number(old?.tag) + 1 }));
      return { tag: 'own' };
    });
    expect((await client().get('key'))?.siblings?.map(({ value }) => value)).toEqual([{ tag: 'own' }, { tag: 4 }]);
  });

  it('is held up by another region only a few times, and loses none of its increments', async () => {
    await setting({ visits: 0, drained: 0 });
    let runs = 0;
    await client().update<Value>('key', async (old) => {
      runs += 1;
      await abroad(counting);
      return { visits: 0, drained: old?.visits };
    });
    expect([runs, await shown()]).toEqual([4, { visits: 1, drained: 3 }]);
  });
});
