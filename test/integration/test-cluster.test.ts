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
    expect(() => cluster.client('asia')).toThrow('The cluster has no region "asia". It has us, eu, ap.');
    await cluster.stop();
    expect(await responses(cluster.endpoint)).toBe(false);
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
