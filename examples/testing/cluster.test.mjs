// Vitest tests that start their own clusters. docs/guide/testing.md explains them.

import { startCluster } from 'meridian/testing';
import { afterAll, beforeAll, expect, test } from 'vitest';

let cluster;
beforeAll(async () => {
  cluster = await startCluster();
}, 60_000);
afterAll(() => cluster.stop());

test('counts visits', async () => {
  expect(await cluster.client().increment('visits')).toBe(1);
});

test('keeps both carts after a split', async ({ onTestFinished }) => {
  const cluster = await startCluster({ regions: ['us', 'eu', 'ap'] });
  onTestFinished(() => cluster.stop());

  await cluster.split('ap');
  await cluster.client('us').put('cart', 'tea');
  await cluster.client('ap').put('cart', 'rice');
  await cluster.heal();

  const cart = await cluster.client('eu').get('cart');
  expect(new Set(cart.siblings.map(({ value }) => value))).toEqual(new Set(['rice', 'tea']));
}, 60_000);

test('keeps a cart when a zone fails', async ({ onTestFinished }) => {
  const cluster = await startCluster({ zones: 3 });
  onTestFinished(() => cluster.stop());

  await cluster.client().put('cart', 'tea');
  await cluster.stopNode('local-1');
  expect((await cluster.client().get('cart')).value).toBe('tea');
}, 60_000);

test('keeps a login through a crash, until it expires', async ({ onTestFinished }) => {
  const cluster = await startCluster({ regions: ['us'], zones: 3, access: true });
  onTestFinished(() => cluster.stop());

  const admin = cluster.client('us', { namespace: 'logins' });
  await admin.putNamespace('logins', {});
  await admin.putRole('viewer', [{ verbs: ['read'], namespace: 'logins' }]);
  const { token } = await admin.createToken('web', { roles: ['viewer'] });
  const web = cluster.client('us', { namespace: 'logins', token });
  await admin.put('login', 'ada', { ttlSeconds: 1_800 });
  await expect(web.delete('login')).rejects.toThrow('FORBIDDEN');

  await cluster.stopNode('us-1');
  expect((await web.get('login')).value).toBe('ada');

  await cluster.advanceTime(3_600_000);
  expect(await web.get('login')).toBeUndefined();
}, 60_000);
