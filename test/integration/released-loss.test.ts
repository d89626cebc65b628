// @module-tag ci

import { rename } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { embeddedStores } from '../released/stores.ts';

const ORDERS = { namespace: 'orders' };

it('a loss that was accepted under 0.9.0 stays accepted, and its disk stays fenced', async () => {
  const cluster = await embeddedStores('0.9.0', 'accepted-loss.tar.gz');
  onTestFinished(() => cluster.remove());
  await rename(cluster.storeDirectory('eu-1'), cluster.storeDirectory('eu-1-replacement'));
  await rename(cluster.storeDirectory('eu-1-fenced'), cluster.storeDirectory('eu-1'));
  await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
  await expect.poll(async () => (await cluster.client('eu-1').health()).state).toBe('shut-out');

  await cluster.process('eu-1').stop();
  await rename(cluster.storeDirectory('eu-1'), cluster.storeDirectory('eu-1-fenced'));
  await rename(cluster.storeDirectory('eu-1-replacement'), cluster.storeDirectory('eu-1'));
  await cluster.start('eu-1');
  await cluster.waitUntilConnected();
  const client = cluster.client('eu-1', { timeoutMs: 30_000 });
  const entries = await Promise.all(['before', 'after'].map((key) => client.get(key, ORDERS)));
  expect(entries.map((entry) => entry?.value)).toEqual(['kept', 'new']);
});
