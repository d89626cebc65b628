// @module-tag ci

import { createServer, type IncomingMessage, request as passOn, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { MeridianClient } from '@meridian/client/client';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { type Cluster, newCluster } from '../support/cluster.ts';

let cluster: Cluster;
const networks: Server[] = [];
/**
 * The first endpoint loses the responses to all changes. The second reports that it is not ready, so that clients prefer
 * the first.
 */
let endpoints: readonly string[];

beforeAll(async () => {
  // Keeps the endpoints in their order.
  vi.spyOn(Math, 'random').mockReturnValue(0.5);
  cluster = await newCluster({ 'us-east': ['us-1'], 'eu-central': ['eu-1'], 'ap-northeast': ['ap-1'] });
  await cluster.startAll();
  await cluster.client('us-1').putNamespace('exact', { mode: 'strong' });
  endpoints = [
    await proxyTo(cluster.url('us-1'), ({ method }) => method !== 'GET'),
    await proxyTo(cluster.url('eu-1'), ({ url }) => url === '/health/ready?data=false'),
  ];
});
afterAll(async () => {
  vi.restoreAllMocks();
  for (const network of networks) network.close();
  await cluster?.remove();
});

/** Starts a proxy that forwards every request to a node, and drops some responses. Returns its URL. */
async function proxyTo(node: string, isLost: (request: IncomingMessage) => boolean): Promise<string> {
  const network = createServer((request, response) => {
    const { method, url, headers } = request;
    const passed = passOn(`${node}${url}`, { method, headers }, (result) => {
      if (isLost(request)) result.resume().on('end', () => response.destroy());
      else result.pipe(response.writeHead(result.statusCode as number, result.headers));
    });
    request.pipe(passed);
  });
  networks.push(network);
  await new Promise<void>((resolve) => network.listen(0, '127.0.0.1', resolve));
  return `http://127.0.0.1:${(network.address() as AddressInfo).port}`;
}

/** The version of a key in a namespace of mode strong, which counts its changes. */
const versionOf = (etag: string | undefined) => Number(/^"v(\d+)\./.exec(etag ?? '')?.[1]);

describe('a client of several nodes', () => {
  it('applies a write once even if it was sent twice, and returns its outcome', async () => {
    // Each new client begins with us-east, whose responses are lost, and gets the outcome from eu-central.
    const client = () => new MeridianClient({ endpoints, namespace: 'exact' });
    const made = await client().create('door', 'ada', { idempotencyKey: 'first', ttlSeconds: 600 });
    expect([made.isNew, versionOf(made.head.etag), made.head.region]).toEqual([true, 1, 'eu-central']);
    expect((await client().get('door'))?.region).toBe('us-east');
    const changed = await client().put('door', 'bob', { idempotencyKey: 'second', ifMatch: made.head.etag });
    expect([changed.isNew, versionOf(changed.head.etag)]).toEqual([false, 2]);
    expect((await client().delete('door', { idempotencyKey: 'third' })).existed).toBe(true);
    expect(await client().get('door')).toBeUndefined();
  });

  it('never repeats a write without an idempotency key, and reports that it may have been applied', async () => {
    for (const namespace of ['exact', 'default']) {
      const written = new MeridianClient({ endpoints, namespace }).put('once', 1, { context: '', overlap: 'keep' });
      await expect(written).rejects.toMatchObject({ wasSent: true, endpoint: endpoints[0] });
      const found = await cluster.client('us-1', { namespace }).get('once');
      expect(found).toMatchObject({ value: 1, conflict: false });
      if (namespace === 'exact') expect(versionOf(found?.head.etag)).toBe(1);
    }
  });

  it('changes what it has read, and loses nothing that it was not shown', async () => {
    const client = cluster.client('us-1');
    await client.put('basket', ['bread'], { context: '' });
    await client.put('basket', ['cheese'], { context: '', overlap: 'keep' });
    const found = await client.read<string[]>('basket');
    await client.put('basket', [...(found.entry?.value ?? []), 'milk'], found);
    const values = async () => (await client.get('basket'))?.siblings?.map(({ value }) => value);
    expect(await values()).toEqual([['cheese', 'milk'], ['bread']]);
    const addingEggs = client.update<string[]>('basket', (items = []) => [...items, 'eggs'], { whole: true });
    await expect(addingEggs).rejects.toMatchObject({ code: 'UNRESOLVED_CONFLICT' });
    expect(await values()).toEqual([['cheese', 'milk'], ['bread']]);
    const merge = (all: readonly string[][]) => all.flat();
    const { value } = await client.update<string[]>('basket', (items = []) => [...items, 'tea'], { merge });
    expect(value).toEqual(['cheese', 'milk', 'bread', 'tea']);
    expect(await client.get('basket')).toMatchObject({ value, conflict: false });
  });

  it('counts every update in a strong namespace, from the first one on', async () => {
    const clients = ['us-1', 'eu-1', 'ap-1', 'us-1', 'eu-1'].map((node) =>
      cluster.client(node, { namespace: 'exact' }),
    );
    const counted = await Promise.all(
      clients.map((client) => client.update<number>('visits', (count = 0) => count + 1)),
    );
    expect(new Set(counted.map(({ value }) => value))).toEqual(new Set([1, 2, 3, 4, 5]));
    for (const { value, head } of counted) expect(head.version).toBe(value);
    expect((await clients[0]?.get('visits'))?.value).toBe(5);
  });

  it('continues its session at another node when its node stops', async () => {
    const client = new MeridianClient({
      endpoints: ['us-1', 'eu-1', 'ap-1'].map((node) => cluster.url(node)),
      consistency: 'session',
    });
    await Promise.all([client.put('cart', { items: 1 }), client.put('other', 1), client.get('none')]);
    const { session } = client;
    for (const node of ['eu-1', 'ap-1'])
      expect(await cluster.client(node, { session }).get('cart', { consistency: 'session' })).toBeDefined();
    const preferred = cluster.nodes.find((node) => cluster.url(node) === client.endpoint) as string;
    const process = cluster.process(preferred);
    const stopped = process.stop();
    const read = async () => expect((await client.get<{ items: number }>('cart'))?.value.items).toBe(1);
    while (!process.end) await read();
    await stopped;
    await read();
    await client.put('cart', { items: 2 });
    expect((await client.get('cart'))?.value).toEqual({ items: 2 });
    expect(client.endpoint).not.toBe(cluster.url(preferred));
  });
});
