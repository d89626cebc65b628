import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import { expect, it, onTestFinished } from 'vitest';
import { playRedisSession } from '../released/redis-session.ts';
import { releasedText } from '../released/releases.ts';
import { newCluster } from '../support/cluster.ts';

const ARCHIVE = join(import.meta.dirname, '../released/backups/format-1.tar.gz');

it('restores an encrypted backup of format 1, with every kind of value', async () => {
  const cluster = await newCluster({ 'sa-east': ['sa-1'] });
  onTestFinished(() => cluster.remove());
  expect(spawnSync('tar', ['-xzf', ARCHIVE, '-C', cluster.folder]).status).toBe(0);
  await cluster.start('sa-1');
  for (const args of [['verify'], ['restore', '--all', '--yes', '--endpoint', cluster.url('sa-1')]]) {
    const { code, err } = await runCommand(['backup', ...args, './backup', '--key-file', 'backup.key'], {
      folder: cluster.folder,
    });
    expect(code, err).toBe(0);
  }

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

it('restores the backup of the stores of 6beaeba7, with counters, hashes, sets and packed values', async () => {
  const cluster = await newCluster({ 'eu-central': ['eu-1'] });
  onTestFinished(() => cluster.remove());
  const archive = join(import.meta.dirname, '../released/6beaeba7/backup.tar.gz');
  expect(spawnSync('tar', ['-xzf', archive, '-C', cluster.folder]).status).toBe(0);
  const ports = await cluster.startAllWithRedis();
  const restore = ['backup', 'restore', './backup', '--all', '--yes', '--endpoint', cluster.url('eu-1')];
  const { code, err } = await runCommand(restore, { folder: cluster.folder });
  expect(code, err).toBe(0);
  for (const file of ['redis-stored.txt', 'redis-changes.txt'])
    await playRedisSession(ports.get('eu-1') as number, releasedText('6beaeba7', file));
});
