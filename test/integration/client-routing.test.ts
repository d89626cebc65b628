// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { MeridianClient } from '@meridian/client/client';
import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';

const KEYS = Array.from({ length: 40 }, (_none, at) => `cart/${at} é`);

it('the client sends each request to a node of its region that holds the key, and survives an outdated placement', async () => {
  const cluster = await newCluster({ 'us-east': ['us-1', 'us-2'] });
  onTestFinished(() => cluster.remove());
  await cluster.startAll();
  let forwarded = 0;
  const asked: string[] = [];
  const counting: typeof fetch = async (...call) => {
    const url = new URL(call[0] as string | URL);
    if (url.pathname.includes('/kv/')) asked.push(url.origin);
    const response = await fetch(...call);
    if (response.headers.has('meridian-forwarded')) forwarded += 1;
    return response;
  };
  const client = new MeridianClient({
    endpoints: cluster.nodes.map((node) => cluster.url(node)),
    namespace: 'shop',
    fetch: counting,
  });
  const useAll = async (key: string) => {
    await client.create(key, { items: 1 });
    await client.put(key, { items: 2 });
    await client.merge(key, { items: 3 });
    expect((await client.get(key))?.value).toEqual({ items: 3 });
    await client.delete(key);
  };
  const forwardedOfAll = async () => {
    forwarded = 0;
    await Promise.all(KEYS.map(useAll));
    return forwarded;
  };
  await client.putNamespace('shop', {});
  expect(await forwardedOfAll()).toBeGreaterThan(0);
  await eventually(async () => (await forwardedOfAll()) === 0, { what: 'no forwarded request' });

  // A node that has been silent may have stopped, so the first writes after a pause go to the preferred node.
  await sleep(2_100);
  asked.length = 0;
  await Promise.all(KEYS.map((key) => client.put(`idle ${key}`, 1)));
  expect(new Set(asked).size).toBe(1);

  // A new namespace of the same name puts the keys elsewhere.
  await client.dropNamespace('shop', {});
  await client.putNamespace('shop', { mode: 'strong' });
  expect(await forwardedOfAll()).toBeGreaterThan(0);
});
