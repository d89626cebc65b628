// @module-tag ci

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import { expect, it, onTestFinished } from 'vitest';
import { adoptDatabases } from '../released/adopt-databases.ts';
import { playRedisSession } from '../released/redis-session.ts';
import { NEWEST } from '../released/releases.ts';
import { newCluster } from '../support/cluster.ts';
import { itRestoresBackupsOf } from './released-backups.testing.ts';

/** Restores the backup of this format into a new cluster of one node. */
async function restored(format: number) {
  const cluster = await newCluster({ 'sa-east': ['sa-1'] });
  onTestFinished(() => cluster.remove());
  const archive = join(import.meta.dirname, `../released/backups/format-${format}.tar.gz`);
  expect(spawnSync('tar', ['-xzf', archive, '-C', cluster.directory]).status).toBe(0);
  const ports = await cluster.startAllWithRedis();
  for (const args of [['verify'], ['restore', '--all', '--yes', '--endpoint', cluster.url('sa-1')]]) {
    const { code, err } = await runCommand(['backup', ...args, './backup', '--key-file', 'backup.key'], {
      folder: cluster.directory,
    });
    expect(code, err).toBe(0);
  }
  await adoptDatabases(cluster.client('sa-1'));
  return { cluster, redisPort: ports.get('sa-1') as number };
}

it('restores an encrypted backup of format 1, with every kind of value', async () => {
  const { cluster } = await restored(1);
  const client = cluster.client('sa-1');
  expect((await client.get('cart:größe'))?.value).toEqual({ tea: 2 });
  expect(await client.getRaw('logo')).toMatchObject({ bytes: Uint8Array.of(0, 255, 1), contentType: 'image/png' });
  expect((await client.get('visits'))?.value).toBe(7);
  expect((await client.get('renewed'))?.expiresAt).toMatch(/^203\d-/);
  expect((await client.get('basket'))?.siblings?.map(({ value }) => value).sort()).toEqual(['bread', 'cheese']);
  expect(await client.get('deleted')).toBeUndefined();
  expect(await client.namespace('stock')).toMatchObject({ mode: 'strong' });
  expect((await cluster.client('sa-1', { namespace: 'stock' }).get('tea'))?.value).toBe(41);
});

// Two regions changed each key during a partition.
it('restores an encrypted backup of format 2, with every kind of change', async () => {
  const { cluster, redisPort } = await restored(2);
  const client = cluster.client('sa-1');
  const cart = await client.get('cart');
  expect([cart?.value, cart?.expiresAt]).toEqual([
    { items: { tea: 3 }, note: 'ring' },
    expect.stringMatching(/^2096-/),
  ]);
  expect((await client.get('draft'))?.siblings?.map(({ value }) => value)).toEqual([{ by: 'eu' }, { by: 'us' }]);
  const session = [
    'GET price => "0.75"',
    'GET overwritten => "25"',
    'HMGET user name gone visits => ["ada", null, "3"]',
    'SMEMBERS tags => ["b"]',
    'SELECT 1 => "+OK"',
    'HGETALL account => ["balance", "5"]',
  ];
  await playRedisSession(redisPort, session.join('\n'));
});

// Two regions wrote each key during a partition. Only the metadata of their writes leads to these values.
it('restores an encrypted backup of format 3, with write metadata', async () => {
  const client = (await restored(3)).cluster.client('sa-1');
  // Read in one region, counted on there, and written back in the other.
  expect((await client.get('account'))?.value).toEqual({ credit: 101, name: 'Ada' });
  // Deleted and created anew in one region, and merged into in the other.
  expect((await client.get('cart'))?.value).toEqual({ bread: 1 });
  // Updated in one region, and merged into twice in the other.
  expect(await client.get('profile')).toMatchObject({ value: { name: 'Grace', town: 'Rome' }, conflict: false });
});

// Each region merged one field into the key.
it('restores an encrypted backup of format 4, with a field that a merge has set to null', async () => {
  const client = (await restored(4)).cluster.client('sa-1');
  expect((await client.get('profile'))?.value).toEqual({ name: 'Grace', town: null });
});

// A client in each region wrote each key, so the registers hold the results of both clients' writes.
it('restores an encrypted backup of format 5, with the results of retryable writes', async () => {
  const client = (await restored(5)).cluster.client('sa-1', { namespace: 'stock' });
  expect(await client.namespace('stock')).toMatchObject({ mode: 'strong' });
  expect((await client.get('lamp'))?.value).toEqual({ price: 30, color: 'red' });
  expect(await client.get('deleted')).toBeUndefined();
  expect(await client.increment('tea')).toBe(42);
});

itRestoresBackupsOf([NEWEST]);
