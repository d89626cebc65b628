// @module-tag ci

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { startCluster } from '@meridian/server/testing/index';
import { createClient } from '@redis/client';
import { describe, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { ROOT } from '../support/installed-packages.ts';

const responses = (endpoint: string) =>
  fetch(`${endpoint}/health`).then(
    () => true,
    () => false,
  );

describe('the cluster of meridian/testing', () => {
  it('shows an application what a partition does, and has every write everywhere once it is healed', async () => {
    const cluster = await startCluster({ regions: ['us', 'eu', 'ap'], namespaces: { seats: { mode: 'strong' } } });
    onTestFinished(() => cluster.stop());
    await cluster.split('ap');
    await cluster.client('us').put('cart', 'tea');
    await cluster.client('ap').put('cart', 'rice');
    await cluster.client('us', { namespace: 'seats' }).put('1a', 'ada');
    const cutOff = cluster.client('ap', { namespace: 'seats', timeoutMs: 1_000 });
    await expect(cutOff.put('1a', 'bob')).rejects.toMatchObject({ status: 503 });
    await cluster.heal();
    const cart = await cluster.client('eu').get('cart');
    expect(cart?.siblings?.map(({ value }) => value).sort()).toEqual(['rice', 'tea']);
    const redis = await createClient({ url: cluster.redisUrl('ap', 'seats') }).connect();
    expect(await redis.get('1a')).toBe('"ada"');
    redis.destroy();
    expect(() => cluster.client('asia')).toThrow('The cluster has no region or node "asia". It has us, eu, ap.');
    await cluster.stop();
    expect(await responses(cluster.endpoint)).toBe(false);
  });

  it('lets a client fail over to the other nodes of its region, and a stopped node catch up', async () => {
    const placement = { local: 3 };
    const cluster = await startCluster({
      nodesPerRegion: 3,
      namespaces: { carts: { placement }, seats: { mode: 'strong', placement } },
    });
    onTestFinished(() => cluster.stop());
    expect(cluster.nodes).toEqual(['local-1', 'local-2', 'local-3']);
    const client = cluster.client('local', { namespace: 'carts' });
    await client.put('before', 1);
    await cluster.stopNode('local-1');
    expect(await responses(cluster.endpointOf('local-1'))).toBe(false);
    expect((await client.get('before'))?.value).toBe(1);
    await client.put('meanwhile', 2);
    await client.put('1a', 'ada', { namespace: 'seats' });
    await cluster.startNode('local-1');
    expect((await cluster.client('local-1').get('1a', { namespace: 'seats' }))?.value).toBe('ada');
    await Promise.all(['local-2', 'local-3'].map((node) => cluster.stopNode(node)));
    const alone = await cluster.client('local-1', { namespace: 'carts' }).getMany(['before', 'meanwhile']);
    expect(alone.map((entry) => entry?.value)).toEqual([1, 2]);
  });

  it('has three replicas in three zones, and serves both modes while any one node is stopped', async () => {
    const cluster = await startCluster({ zones: 3, namespaces: { seats: { mode: 'strong' } } });
    onTestFinished(() => cluster.stop());
    const { regions } = await cluster.client().layout();
    expect(regions.map(({ stores }) => stores.map(({ zone }) => zone))).toEqual([['a', 'b', 'c']]);
    for (const [at, node] of cluster.nodes.entries()) {
      await cluster.stopNode(node);
      for (const namespace of ['default', 'seats'])
        expect(await cluster.client('local', { namespace }).increment('stops')).toBe(at + 1);
      await cluster.startNode(node);
    }
    await cluster.client().put('code', 1, { ttlSeconds: 600 });
    await cluster.advanceTime(601_000);
    for (const node of cluster.nodes) expect(await cluster.client(node).get('code')).toBeUndefined();
    await expect(cluster.split('local')).rejects.toThrow('A split needs two regions');
  });

  it('keeps a node apart that is restarted during a partition', async () => {
    const cluster = await startCluster({ regions: ['us', 'eu'] });
    onTestFinished(() => cluster.stop());
    await cluster.split('eu');
    await cluster.client('us').put('from us', 1);
    await cluster.client('eu').put('from eu', 2);
    const valuesIn = async (region: string) =>
      (await cluster.client(region).getMany(['from us', 'from eu'])).map((entry) => entry?.value);
    for (const places of [['eu'], ['us', 'eu']]) {
      for (const place of places) await cluster.stopNode(place);
      for (const place of places) await cluster.startNode(place);
      expect(await valuesIn('us')).toEqual([1, undefined]);
      expect(await valuesIn('eu')).toEqual([undefined, 2]);
    }
    await cluster.heal();
    for (const region of cluster.regions) expect(await valuesIn(region)).toEqual([1, 2]);
  });

  it('enforces roles, and lets keys and tokens expire, also at a node that was stopped meanwhile', async () => {
    const cluster = await startCluster({ regions: ['us', 'eu', 'ap'], access: true });
    onTestFinished(() => cluster.stop());
    const admin = cluster.client();
    await admin.put('public/code', 1, { ttlSeconds: 600 });
    await admin.putRole('visitor', [{ verbs: ['read'], namespace: 'default', prefix: 'public/' }]);
    const { token } = await admin.createToken('guest', { roles: ['visitor'], ttlSeconds: 3_600 });
    const guest = cluster.client('us', { token });
    await expect(guest.put('public/code', 2)).rejects.toMatchObject({ code: 'FORBIDDEN' });
    expect((await fetch(`${cluster.endpoint}/kv/public/code`)).status).toBe(401);
    const redis = await createClient({ url: cluster.redisUrl() }).connect();
    expect(await redis.get('public/code')).toBe('1');
    redis.destroy();

    await cluster.advanceTime(300_000);
    expect((await guest.get('public/code'))?.value).toBe(1);
    await cluster.stopNode('ap');
    await cluster.advanceTime(300_000);
    expect(await guest.get('public/code')).toBeUndefined();
    await cluster.startNode('ap');
    expect(await cluster.client('ap').get('public/code')).toBeUndefined();
    await cluster.advanceTime(3_000_000);
    await expect(guest.get('public/code')).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  });

  it('advances the time of a single node, and rejects unknown places and a step back', async () => {
    const cluster = await startCluster();
    onTestFinished(() => cluster.stop());
    const client = cluster.client();
    await client.put('code', 1, { ttlSeconds: 86_400 });
    await cluster.advanceTime(86_400_000);
    expect(await client.get('code')).toBeUndefined();
    await client.put('code', 2, { ttlSeconds: 60 });
    await cluster.stopNode('local');
    await cluster.startNode('local');
    expect((await client.get('code'))?.value).toBe(2);
    await expect(cluster.advanceTime(-1)).rejects.toThrow('0 or more');
    await expect(cluster.stopNode('local-1')).rejects.toThrow('no region or node "local-1"');
  });

  it('ends with a process that is killed', async () => {
    const program = `require('meridian/testing').startCluster().then(({ endpoint }) => {
      console.log(endpoint);
      setInterval(() => {}, 1000);
    })`;
    const parent = spawn(process.execPath, ['--input-type=commonjs', '--eval', program], {
      cwd: ROOT,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    onTestFinished(() => void parent.kill('SIGKILL'));
    const [endpoint] = await once(createInterface({ input: parent.stdout }), 'line');
    expect(await responses(endpoint)).toBe(true);
    parent.kill('SIGKILL');
    await eventually(async () => !(await responses(endpoint)), { what: 'the end of the node' });
    const left = () =>
      readdirSync(tmpdir()).filter((name) => new RegExp(`^meridian-test-\\w*-${parent.pid}-`).test(name));
    // The node closes its port before its files, so the first start may come too early.
    const leftAfterStart = async () => {
      await (await startCluster()).stop();
      return left();
    };
    await expect.poll(leftAfterStart).toEqual([]);
  });
});
