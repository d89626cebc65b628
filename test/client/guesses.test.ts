// Calls as somebody writes them who knows other stores. Each does what it appears to do, or fails.

import { MeridianClient } from '@meridian/client';
import { ServedNode } from '@meridian/server/cli/served-node.testing';
import { beforeEach, describe, expect, it } from 'vitest';

/** A client in plain JavaScript. */
type Untyped = Record<keyof MeridianClient, (...given: unknown[]) => Promise<{ context?: string } | undefined>>;

const node = ServedNode.forEachTest();
let db: MeridianClient;

beforeEach(async () => {
  await node.putNamespace('exact', { mode: 'strong' });
  db = new MeridianClient({ endpoint: node.endpoint, namespace: 'exact' });
  await db.put('k', { n: 1 });
});

describe('a call that would do something else is rejected', () => {
  it.each<[string, (any: Untyped) => unknown, string]>([
    [
      'the context of a missing key',
      async (any) => any.put('k', 2, { context: (await any.get('no'))?.context }),
      '`read`',
    ],
    ['a read result as the value', async (any) => any.put('k', { ...(await any.get('k')), n: 2 }), '`entry.value`'],
    ['options of a session', (any) => any.withSession(undefined, { namespace: 'a' }), '`namespace`'],
    ['options of a namespace', (any) => any.withNamespace('a', { ttlSeconds: 5 }), '`ttlSeconds`'],
    ['two TTLs', (any) => any.put('k', 2, { ex: 5, ttlSeconds: 500 }), 'second TTL'],
    ['a TTL in place of the amount', (any) => any.increment('k', { ex: 60 }), 'before its options'],
    ['a number as the time', (any) => any.put('k', 2, { expiresAt: Date.now() + 60_000 }), 'a valid Date'],
    ['a pattern as the prefix', (any) => any.deletePrefix('k*'), 'no pattern'],
  ])('%s', async (_what, call, advice) => {
    await expect(Promise.try(call, db as unknown as Untyped)).rejects.toThrow(advice);
    expect((await db.get('k'))?.value).toEqual({ n: 1 });
  });

  it.each<[Record<string, string>, string?]>([
    [{ IfMatch: '"v9.1"' }],
    [{ 'X-If-Match': '"v9.1"' }],
    [{ 'If-Not-Match': '*' }],
    [{ 'X-Idempotency-Key': 'a' }],
    [{ 'X-Meridian-Namespace': 'a' }],
    [{ TTL: '5' }],
    [{ 'Content-Type': 'application/json' }, '{"ifMatch":"v9.1"}'],
  ])('a delete with %j %s', async (headers, body) => {
    const url = `${node.endpoint}/namespaces/exact/kv/k`;
    expect((await fetch(url, { method: 'DELETE', headers, body: body ?? null })).status).toBe(400);
    expect((await db.get('k'))?.value).toEqual({ n: 1 });
  });
});

it('deletes by a prefix that ends with a star, also twice', async () => {
  await db.put('a*1', 1);
  expect([await db.deletePrefix('a*'), await db.deletePrefix('a*')]).toEqual([1, 0]);
});

describe('a put in a transaction', () => {
  beforeEach(() => db.put('login', 1, { ttlSeconds: 600 }));

  it.each([null, 60])('must state the expiry that it has read, with the default TTL %s', async (defaultTtlSeconds) => {
    await node.putNamespace('exact', { mode: 'strong', defaultTtlSeconds });
    const selling = db.transaction(async (tx) => tx.put('login', (await tx.get<number>('login'))! + 1));
    await expect(selling).rejects.toMatchObject({
      code: 'INVALID_PARAMETER',
      detail: expect.stringContaining('keepTtl'),
    });
    expect((await db.get('login'))?.value).toBe(1);
  });

  it('keeps no expiry with keepTtl, and gives only a missing key the default TTL', async () => {
    await db.put('lasting', 1);
    await node.putNamespace('exact', { mode: 'strong', defaultTtlSeconds: 60 });
    await db.transaction(async (tx) => {
      await tx.getMany(['lasting', 'missing']);
      for (const key of ['lasting', 'missing']) tx.put(key, 2, { keepTtl: true });
    });
    expect(await db.getMany(['lasting', 'missing'])).toMatchObject([
      { expiresAt: null },
      { expiresAt: expect.any(String) },
    ]);
  });

  it.each([{ ttlSeconds: 5 }, { ttl: 5 }, { ttlSeconds: null }, { expiresAt: '2200-01-31T12:00:00Z' }])(
    'cannot both keep the expiry and set %j',
    async (expiry) => {
      const both = db.transaction(async (tx) =>
        tx.put('login', (await tx.get<number>('login'))! + 1, { keepTtl: true, ...expiry }),
      );
      await expect(both).rejects.toMatchObject({ code: 'INVALID_PARAMETER', figures: { parameter: 'keepTtl' } });
      expect((await db.get('login'))?.value).toBe(1);
    },
  );

  it.each(['unread', 'merged'])('cannot keep the expiry of a key that is %s', async (how) => {
    const keeping = db.transaction(async (tx) => {
      if (how === 'merged') tx.merge('login', { n: await tx.get('login') }, { ttlSeconds: 5 });
      tx.put('login', 2, { keepTtl: true });
    });
    await expect(keeping).rejects.toMatchObject({ figures: { parameter: 'keepTtl' } });
  });

  it('keeps the expiry time that it has read, if it is asked to', async () => {
    const { expiresAt } = (await db.get('login'))!;
    await db.transaction(async (tx) => {
      for (const _twice of [1, 2]) tx.put('login', (await tx.get<number>('login'))! + 1, { keepTtl: true });
    });
    expect(await db.get('login')).toMatchObject({ value: 3, expiresAt });
  });

  it.each(['unread', 'deleted', 'asked'])('has no expiry time if the key is %s', async (how) => {
    await db.transaction(async (tx) => {
      if (how !== 'unread') await tx.get('login');
      if (how === 'deleted') tx.delete('login');
      tx.put('login', 2, how === 'asked' ? { ttlSeconds: null } : {});
    });
    expect(await db.get('login')).toMatchObject({ value: 2, expiresAt: null });
  });

  it('runs again if the value expires before the commit', async () => {
    await db.put('login', 1, { ttlSeconds: 1 });
    await db.transaction(async (tx) => {
      const visits = (await tx.get<number>('login')) ?? 100;
      await node.simulated.onCluster(({ time }) => time.sleep(2_000));
      tx.put('login', visits + 1, { keepTtl: true });
    });
    expect(await db.get('login')).toMatchObject({ value: 101, expiresAt: null });
  });
});

it('rejects a lock whose key was deleted, even if no renewal has noticed', async () => {
  await expect(db.lock('job', {}, () => db.delete('job'))).rejects.toMatchObject({ code: 'LOCK_LOST' });
  expect(await db.lock('job', {}, () => 'done')).toBe('done');
});
