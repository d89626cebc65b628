// @module-tag ci

// The real client and HTTP server, with a network between them that loses, holds and repeats requests.

import { MeridianClient } from '@meridian/client';
import { optionsOf, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { describe, expect, it, vi } from 'vitest';
import { type Applications, withApplications } from './round-trips/applications.ts';
import { createNamespace, NAMESPACE } from './round-trips/measure.ts';

type Send = (node?: string) => Promise<Response>;
type Trouble = (send: Send) => Promise<Response>;

const reset = () => Promise.reject(Object.assign(new Error('reset'), { code: 'ECONNRESET' }));
const loseResponse: Trouble = (send) => send().then(reset);
const silence: Trouble = (send) => send().then(() => new Promise(() => undefined));
const resend: Trouble = (send) => send().then(() => send());

/** Each of `troubles` hits one write, at us-1. All other requests go to eu-1. */
async function troubledClient(world: Applications, endpoints: readonly string[], headers = {}) {
  await createNamespace(world.cluster);
  const troubles: Trouble[] = [];
  const fetch = (url: unknown, given: RequestInit = {}) => {
    const init = { ...given, headers: { ...(given.headers as object), ...headers } };
    const trouble = init.method === 'GET' ? undefined : troubles.shift();
    return trouble ? trouble((node = 'us-1') => world.fetchAt(node, url, init)) : world.fetchAt('eu-1', url, init);
  };
  const db = new MeridianClient({ endpoints, namespace: NAMESPACE, fetch });
  await db.get('any');
  return { db, troubles };
}

describe.each([[['http://balancer']], [['http://a', 'http://b']]])('a client of %j', (endpoints) => {
  it('gets the true result of each strong write', () =>
    withApplications(THREE_REGIONS, async (world) => {
      const { db, troubles } = await troubledClient(world, endpoints);
      const badGateway: Trouble = (send) => send().then(() => new Response('', { status: 502 }));
      const resendElsewhere: Trouble = (send) => send().then(() => send('ap-1'));
      for (const some of [[loseResponse], [silence], [badGateway], [resendElsewhere], [reset, loseResponse, reset]]) {
        const troubled = () => {
          troubles.splice(0, troubles.length, ...some);
          return db;
        };
        expect((await troubled().create('key', 1)).isNew).toBe(true);
        await expect(troubled().create('key', 5)).rejects.toMatchObject({ code: 'KEY_EXISTS' });
        expect(await troubled().increment('key')).toBe(2);
        expect((await troubled().update<number>('key', (value = 0) => value * 10)).value).toBe(20);
        expect((await db.get('key'))?.value).toBe(20);
        expect((await troubled().delete('key')).existed).toBe(true);
        expect((await troubled().delete('key')).existed).toBe(false);
      }
      troubles.push(...Array.from({ length: 20 }, () => loseResponse));
      const sums = await Promise.all(Array.from({ length: 30 }, () => db.increment('burst')));
      expect([new Set(sums).size, (await db.get('burst'))?.value]).toEqual([30, 30]);
    }));

  it('does not believe the rejection of its first copy while a retry is under way', () =>
    withApplications(THREE_REGIONS, async (world) => {
      const { db, troubles } = await troubledClient(world, endpoints);
      await db.put('key', 'taken');
      const { time } = world.cluster;
      troubles.push(
        (send) => send().finally(() => time.sleep(4_000)),
        (send) =>
          time
            .sleep(1_500)
            .then(() => world.client('ap', NAMESPACE).delete('key'))
            .then(() => send()),
      );
      const created = await db.create('key', 'mine').catch((error) => void expect(error.code).toBe('KEY_EXISTS'));
      await time.sleep(3_000);
      expect((await db.get('key'))?.value).toBe(created ? 'mine' : undefined);
    }));

  it('reports an unknown outcome once its time is up, or its retry is rejected unseen', () =>
    withApplications(THREE_REGIONS, async (world) => {
      const { db, troubles } = await troubledClient(world, endpoints);
      troubles.push(loseResponse, async () => Response.json({ code: 'UNAUTHENTICATED' }, { status: 401 }));
      await expect(db.increment('key')).rejects.toMatchObject({ wasSent: true });
      troubles.push(...Array.from({ length: 100 }, () => loseResponse));
      await expect(db.increment('key', 1, { timeoutMs: 3_000 })).rejects.toMatchObject({ wasSent: true });
      expect((await db.get('key'))?.value).toBe(2);
    }));
});

it('a client goes on after its namespace has been replaced by an eventual one, and no longer retries', () =>
  withApplications(THREE_REGIONS, async (world) => {
    const { db, troubles } = await troubledClient(world, ['http://a']);
    const { namespaces, drops } = world.cluster.node('eu-1').service;
    await drops.drop(NAMESPACE, optionsOf());
    await namespaces.put(NAMESPACE, { mode: 'eventual' }, optionsOf());
    expect(await db.increment('key')).toBe(1);
    troubles.push(loseResponse);
    await expect(db.increment('key')).rejects.toMatchObject({ wasSent: true });
  }));

it('a client does not retry through a proxy that removes its ids', () =>
  withApplications(THREE_REGIONS, async (world) => {
    const { db, troubles } = await troubledClient(world, ['http://a'], { accept: '*/*' });
    await db.increment('key');
    troubles.push(loseResponse);
    await expect(db.increment('key')).rejects.toMatchObject({ wasSent: true });
    expect((await db.get('key'))?.value).toBe(2);
  }));

it.each(['default', NAMESPACE])('a node applies a resent write or batch once, in %s', (namespace) =>
  withApplications(THREE_REGIONS, async (world) => {
    const { db, troubles } = await troubledClient(world, ['http://a']);
    troubles.push(resend, resend);
    expect(await db.increment('a', 1, { namespace })).toBe(1);
    const operations = ['a', 'a', 'b', 'c'].map((key) => ({ op: 'increment', key, increment: 1 }) as const);
    expect((await db.batch(operations, { namespace })).map(({ value }) => value)).toEqual([2, 3, 1, 1]);
  }),
);

it('a resend whose ticket has just expired is not applied again', () =>
  withApplications(THREE_REGIONS, async (world) => {
    const { db, troubles } = await troubledClient(world, ['http://a']);
    const { time } = world.cluster;
    vi.stubGlobal('performance', { now: () => time.nowMs - 58_000 });
    vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 58_000);
    troubles.push((send) =>
      send()
        .then(() => time.sleep(2_100))
        .then(() => send()),
    );
    expect([await db.increment('key'), (await db.get('key'))?.value]).toEqual([1, 1]);
  }));

it('a burst beyond the results of a key gets them all, and later transactions do not store them', () =>
  withApplications(THREE_REGIONS, async (world) => {
    const { db, troubles } = await troubledClient(world, ['http://a']);
    troubles.push(...Array.from({ length: 30 }, () => loseResponse));
    const sums = await Promise.all(Array.from({ length: 900 }, () => db.increment('key', 1, { timeoutMs: 30_000 })));
    expect([new Set(sums).size, (await db.get('key'))?.value]).toEqual([900, 900]);
    await db.transact(Array.from({ length: 50 }, () => ({ op: 'increment', key: 'key', increment: 1 })));
    await world.cluster.settle();
    for (const [, row] of world.cluster.disk('eu-1').durableRows()) expect(row.length).toBeLessThan(20_000);
  }));
