// @module-tag ci

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { zeroSector } from '../../support/disks/zero-sector.ts';

const KEYS = Array.from({ length: 1_500 }, (_none, at) => `cart-${at}`);
const textOf = (key: string) => `the value of ${key}`.repeat(4);

let cluster: Cluster;
afterEach(() => cluster?.remove());

/** Writes the keys, and stops us-1, so that they are in its tables. */
async function fill(): Promise<void> {
  await cluster.startAll();
  await cluster.waitUntilConnected();
  const client = cluster.client('us-1');
  for (let at = 0; at < KEYS.length; at += 50)
    await Promise.all(KEYS.slice(at, at + 50).map((key) => client.put(key, textOf(key), { consistency: 'quorum' })));
  await cluster.process('us-1').stop();
}

const ask = (path: string) => fetch(cluster.url('us-1') + path);
const health = async () => (await (await ask('/health/')).json()) as { status: string; problems: string[] };
const metric = async (name: string) =>
  new RegExp(`^meridian_${name}\\{.*\\} (\\d+)$`, 'm').exec(await (await ask('/metrics')).text())?.[1];

async function keysWithoutValue(): Promise<readonly string[]> {
  const missing: string[] = [];
  for (const key of KEYS) {
    const { value } = (await (await ask(`/kv/${key}`)).json()) as { value?: string };
    if (value !== textOf(key)) missing.push(key);
  }
  return missing;
}

it('a node fixes a sector that is lost while it runs, without a new process', async () => {
  cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'], ap: ['ap-1'] });
  await fill();
  const node = await cluster.start('us-1');
  await zeroSector(cluster.storeDirectory('us-1'));
  await node.waitFor('the end of the fill', () => node.events('the other replicas have mended this store').length > 0);
  expect(await health()).toMatchObject({ status: 'ok', problems: [expect.stringContaining('replace it soon')] });
  expect([await metric('store_damaged'), await metric('store_damaged_files')]).toEqual(['0', '1']);
  for (const other of ['eu-1', 'ap-1']) await cluster.process(other).stop();
  expect(await keysWithoutValue()).toEqual([]);
  expect(await node.stop()).toMatchObject({ code: 0 });
});

it('a single node names the corrupt file, and goes on only if the operator accepts the loss', async () => {
  cluster = await newCluster({ us: ['us-1'] });
  await fill();
  const node = await cluster.start('us-1');
  const name = await zeroSector(cluster.storeDirectory('us-1'));
  await expect.poll(health).toMatchObject({
    status: 'degraded',
    problems: expect.arrayContaining([expect.stringContaining(name)]),
  });
  expect([(await ask(`/kv/${KEYS[0]}`)).status, (await ask('/health/ready')).status]).toEqual([503, 503]);
  expect(await metric('store_damaged')).toBe('1');
  await node.stop();
  const rejected = cluster.spawn('us-1');
  expect(await rejected.ended).toMatchObject({ code: 1 });
  expect(rejected.tail()).toContain(name);
  await writeFile(join(cluster.storeDirectory('us-1'), 'accept-loss'), '');
  await cluster.start('us-1');
  const missing = await keysWithoutValue();
  expect(missing.length).toBeGreaterThan(0);
  expect(missing.length).toBeLessThan(KEYS.length / 4);
});
