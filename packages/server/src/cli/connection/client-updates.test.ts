// @module-tag ci

// The client's `update` against a node of a simulated cluster, while another region writes.

import { MeridianClient } from '@meridian/client/client';
import type { Edit } from '@meridian/core/record/edits/edit';
import { describe, expect, it } from 'vitest';
import { optionsOf } from '../../node/cluster.testing.ts';
import type { KeyMutation } from '../../node/service/key-values.ts';
import { TWO_REGIONS } from '../../node/simulated-node.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

type Value = Record<string, unknown>;

const node = ServedNode.forEachTest({ regions: TWO_REGIONS });
const client = () => new MeridianClient({ endpoint: node.endpoint });
const json = (value: unknown) => Buffer.from(JSON.stringify(value));
const edit = (edit: Edit) => ({ kind: 'edit', edit }) as const;
const merging = (fields: Value) => edit({ kind: 'merge', patch: json(fields), create: true });
const putting = (value: unknown) =>
  ({ kind: 'put', value: { body: json(value), contentType: 'application/json' } }) as const;
const counting = edit({ kind: 'increment-fields', steps: json({ visits: 1 }) });
const BY_FIELDS = { merge: 'fields' } as const;
const WHOLE = { whole: true } as const;
const setting = (fields: Value) => client().update<Value>('key', (old) => ({ ...old, ...fields }), BY_FIELDS);
const shown = async () => (await client().get('key'))?.value;

/** Writes in the other region, and gives that the time to arrive. */
function abroad(action: KeyMutation['action'], context?: string): Promise<void> {
  return node.simulated.onCluster(async (cluster) => {
    await cluster.time.sleep(300);
    const { keyValues } = cluster.node('eu-central-1').service;
    await keyValues.writeEach('default', [{ key: 'key', action, context }], optionsOf());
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
  ])('from %j to %j sends %s', async (before, after, body) => {
    if (before) await client().put('key', before);
    await client().update('key', () => after, BY_FIELDS);
    expect(node.requests.at(-1)?.body).toBe(body);
    expect(await shown()).toEqual(after);
  });

  it.each([
    [
      { a: 1, b: 2, c: { d: 1, e: 2 } },
      { a: null, c: { d: null }, f: { g: null } },
    ],
    [{ a: null, b: { c: 1 } }, { b: null }],
    [undefined, { a: null }],
  ])('from %j to %j merges null as a value', async (before, after) => {
    if (before) await client().put('key', before);
    await client().update('key', () => after, BY_FIELDS);
    expect(node.requests.at(-1)?.method).toBe('PATCH');
    expect(await shown()).toEqual(after);
  });

  it.each(['eventual', 'strong'] as const)('with `create: false` brings no key back (%s)', async (mode) => {
    await node.putNamespace('sessions', { mode });
    const sessions = new MeridianClient({ endpoint: node.endpoint, namespace: 'sessions', ...BY_FIELDS });
    await sessions.update('key', () => ({ flash: null }));
    const seen: unknown[] = [];
    const change = async (old: unknown) => {
      seen.push(old);
      await sessions.delete('key');
      return { page: 2 };
    };
    await expect(sessions.update('key', change, { create: false })).rejects.toThrow('KEY_NOT_FOUND');
    expect([seen, await sessions.get('key')]).toEqual([[{ flash: null }], undefined]);
  });

  it.each(['strong', 'eventual'] as const)(
    'with `create: false` prolongs no key that expires while the function runs (%s)',
    async (mode) => {
      await node.putNamespace('sessions', { mode });
      const sessions = new MeridianClient({ endpoint: node.endpoint, namespace: 'sessions', ...BY_FIELDS });
      await sessions.put('key', { page: 1 });
      const options = { create: false, ttlSeconds: 5 };
      expect((await sessions.update('key', () => ({ page: 2 }), options)).value).toEqual({ page: 2 });
      const slowly = () => node.simulated.onCluster((cluster) => cluster.time.sleep(6_000)).then(() => ({ page: 3 }));
      await expect(sessions.update('key', slowly, options)).rejects.toThrow('KEY_NOT_FOUND');
      expect(await sessions.get('key')).toBeUndefined();
    },
  );

  it("follows the client's choice, unless it has its own", async () => {
    const careful = new MeridianClient({ endpoint: node.endpoint, whole: true });
    for (const choice of [{}, BY_FIELDS]) await careful.update('key', () => ({}), choice);
    expect(node.requests.map(({ method }) => method)).toEqual(['GET', 'PUT', 'GET', 'PATCH']);
  });

  it('may change its argument, and keeps long integers and the TTL', async () => {
    const { expiresAt } = await client().putText('key', '{"ids":[12345678901234567891],"n":1.0}', {
      ttlSeconds: 3_600,
    });
    await client().update<{ ids: number[] }>(
      'key',
      (old = { ids: [] }) => {
        old.ids.push(2);
        return old;
      },
      BY_FIELDS,
    );
    expect(String((await node.values()).get('key')?.bytes)).toBe('{"ids":[12345678901234567891,2],"n":1.0}');
    expect(await client().get('key')).toMatchObject({ expiresAt });
  });

  it('by fields never falls back to a write of the whole value', async () => {
    await client().put('key', [1]);
    await expect(setting({ a: 1 })).rejects.toThrow('not an object');
    expect(await shown()).toEqual([1]);
    await client().put('key', {});
    const large = { text: 'x'.repeat(1_100_000) };
    await expect(setting(large)).rejects.toMatchObject({ code: 'VALUE_TOO_LARGE' });
    expect(await shown()).toEqual({});
    await client().update('key', () => large, WHOLE);
    expect(await shown()).toEqual(large);
  });
});

it.each(['batch', 'transact'] as const)('a merge in `%s` sets null with `removeWith`', async (call) => {
  await node.putNamespace('users', { mode: call === 'batch' ? 'eventual' : 'strong' });
  const users = new MeridianClient({ endpoint: node.endpoint, namespace: 'users' });
  await users.put('key', { a: 1, b: 2 });
  await users[call]([{ op: 'merge', key: 'key', merge: { a: null, b: '-' }, removeWith: '-' }]);
  expect((await users.get('key'))?.value).toEqual({ a: null });
});

describe('an update beside a concurrent write', () => {
  it.each([
    ['another field', merging({ city: 'new' }), { name: 'new', code: null, city: 'new', visits: 1 }],
    ['an increment', counting, { name: 'new', code: null, visits: 2 }],
    ['a delete', { kind: 'delete' } as const, undefined],
  ])('keeps %s', async (_what, there, expected) => {
    await setting({ name: 'old', visits: 1 });
    await concurrently(there, () => setting({ name: 'new', code: null }));
    expect(await shown()).toEqual(expected);
  });

  it('fails if it changes a field that is in conflict, and keeps both values', async () => {
    await concurrently(merging({ at: 'there' }), () => setting({ at: 'here' }));
    await expect(setting({ at: 'later' })).rejects.toMatchObject({ code: 'UNRESOLVED_CONFLICT' });
    expect((await client().get('key'))?.siblings).toMatchObject([
      { value: { at: 'here' } },
      { value: { at: 'there' } },
    ]);
  });

  it('goes on at the limit of siblings', async () => {
    const ids = Array.from({ length: 100 }, (_none, id) => id);
    await client().batch(ids.map((id) => ({ op: 'put', key: 'key', value: { id }, context: '', overlap: 'keep' })));
    await expect(client().put('key', {}, { context: '', overlap: 'keep' })).rejects.toThrow('VALUE_TOO_LARGE');
    await setting({ round: 1 });
    const values = (await client().get<Value>('key'))?.siblings?.map(({ value }) => value);
    expect(new Set(values)).toEqual(new Set(ids.map((id) => ({ id, round: 1 }))));
    await client().update('key', (count) => count, { merge: (all) => all.length });
    expect(await client().get('key')).toMatchObject({ value: 100, conflict: false });
  });

  it.each([
    ['an update', () => setting({ count: 1 })],
    ['a merge', () => client().merge('key', { count: 1 })],
  ])('keeps %s from a put or delete that rejects overlaps', async (_what, write) => {
    const { context } = await client().put('key', { count: 0 });
    await write();
    const options = { context, overlap: 'refuse' } as const;
    await expect(client().put('key', { count: 1 }, options)).rejects.toThrow('CONDITION_FAILED');
    await expect(client().delete('key', options)).rejects.toThrow('CONDITION_FAILED');
  });

  it('with `whole` fails on siblings, and keeps them', async () => {
    await concurrently(putting({ items: ['tea'] }), () => client().put('key', { items: ['milk'] }));
    const siblings = [{ value: { items: ['milk'] } }, { value: { items: ['tea'] } }];
    const updating = client().update('key', () => ({ items: ['milk', 'bread'] }), WHOLE);
    await expect(updating).rejects.toMatchObject({ code: 'UNRESOLVED_CONFLICT', siblings });
    expect(await client().get('key')).toMatchObject({ siblings });
  });
});

describe('an update during which a write arrives', () => {
  it.each([
    ['fields', BY_FIELDS],
    ['the whole value', WHOLE],
  ])('runs again before it writes %s', async (_what, choice) => {
    await setting({ password: 'old' });
    await client().update<Value>(
      'key',
      async (old) => {
        if (old?.password === 'old') await abroad(putting({ password: 'new' }));
        return { ...old, seen: old?.password };
      },
      choice,
    );
    expect(await client().get('key')).toMatchObject({ value: { password: 'new', seen: 'new' }, conflict: false });
  });

  it.each([
    ['merged', merging, BY_FIELDS],
    ['put', putting, WHOLE],
  ])('shows a conflict with a field that was %s during its last try', async (_how, write, choice) => {
    await setting({ tag: 0 });
    await client().update<Value>(
      'key',
      async (old) => {
        await abroad(write({ tag: Number(old?.tag) + 1 }));
        return { tag: 'own' };
      },
      choice,
    );
    expect((await client().get('key'))?.siblings?.map(({ value }) => value)).toEqual([{ tag: 'own' }, { tag: 4 }]);
  });

  it.each([
    ['an increment', counting],
    ['a put', putting({ visits: 7 })],
  ])('does not turn to a whole write because of %s', async (_what, write) => {
    await setting({ visits: 1 });
    let runs = 0;
    await client().update<Value>(
      'key',
      async () => {
        if (++runs <= 4) await abroad(runs === 4 ? write : counting);
        return { visits: 0 };
      },
      BY_FIELDS,
    );
    expect([runs, await client().get('key')]).toMatchObject([5, { value: { visits: 0 }, conflict: false }]);
  });

  it('by fields fails if a value without fields arrives', async () => {
    await setting({ visits: 1 });
    let runs = 0;
    const change = async () => {
      await abroad(++runs === 4 ? putting(7) : counting);
      return { visits: 0 };
    };
    await expect(client().update('key', change, BY_FIELDS)).rejects.toThrow('not an object');
    expect(await client().get('key')).toMatchObject({ value: 7, conflict: false });
  });

  it('gets through on a key that has no room for more siblings', async () => {
    await client().batch(
      Array.from({ length: 100 }, (_none, value) => ({ op: 'put', key: 'key', value, context: '', overlap: 'keep' })),
    );
    let runs = 0;
    const change = async () => {
      if (++runs <= 4) await abroad(putting('other'), (await client().get('key'))?.siblings?.[0]?.valueContext);
      return 'own';
    };
    await client().update('key', change, { merge: ([winner = '']) => winner });
    expect([runs, (await client().get('key'))?.siblings]).toMatchObject([4, [{ value: 'own' }, { value: 'other' }]]);
  });

  it('with `whole` is held up by another region only a few times, and loses none of its increments', async () => {
    await setting({ visits: 0, drained: 0 });
    let runs = 0;
    await client().update<Value>(
      'key',
      async (old) => {
        runs += 1;
        await abroad(counting);
        return { visits: 0, drained: old?.visits };
      },
      { whole: true },
    );
    expect([runs, await shown()]).toEqual([4, { visits: 1, drained: 3 }]);
  });
});
