// @module-tag ci

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../support/cluster.ts';

const KEYS = Array.from({ length: 10 }, (_none, at) => `cart:${at}`);
const MODES = ['eventual', 'strong'] as const;

// `long-runs/backups.test.ts` adds regions, kills, encryption and PostgreSQL.
it('restores what was deleted after a backup', async () => {
  const cluster = await newCluster({ 'us-east': ['us-1'] });
  onTestFinished(() => cluster.remove());
  await cluster.startAll();
  const target = pathToFileURL(join(cluster.directory, 'backups')).href;
  const endpoint = ['--endpoint', cluster.url('us-1')];
  const backup = async (...args: readonly string[]) => {
    const { code, err } = await runCommand(['backup', ...args], { folder: cluster.directory });
    expect(code, err).toBe(0);
  };
  for (const mode of MODES) {
    const client = cluster.client('us-1', { namespace: mode });
    await client.putNamespace(mode, { mode });
    for (const key of KEYS) await client.put(key, `${mode} ${key}`);
  }

  await backup('create', target, ...endpoint);
  await backup('verify', target);

  for (const mode of MODES) {
    const client = cluster.client('us-1', { namespace: mode });
    for (const key of KEYS) await client.delete(key);
    await client.put('since', 'then');
    await backup('restore', target, '--namespace', mode, '--yes', ...endpoint);
    const restored = new Map<string, unknown>();
    for await (const { key, value } of client.list()) restored.set(key, value);
    expect(restored).toEqual(new Map(KEYS.map((key) => [key, `${mode} ${key}`])));
    expect(await client.namespace(mode)).toMatchObject({ mode });
  }
});
