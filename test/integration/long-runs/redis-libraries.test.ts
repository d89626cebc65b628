// @module-tag release/clients

import { spawnSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { requireDownload } from '../../support/requirements.ts';
import { pythonWithRedisClients } from '../../support/system-packages.ts';

let cluster: Cluster;
let port: number | undefined;

beforeAll(async () => {
  requireDownload('packages from npm');
  cluster = await newCluster({ us: ['us-1', 'us-2'] });
  port = (await cluster.startAllWithRedis(() => ({ args: ['--request-timeout-ms', '30000'] }))).get('us-1');
  const client = cluster.client('us-1');
  await client.putNamespace('one-store', { partitionBy: 'namespace' });
  await client.putNamespace('two-stores', { partitionBy: 'tag', atomicOnly: false });
  cpSync(join(import.meta.dirname, '../../apps/redis-clients'), join(cluster.directory, 'clients'), {
    recursive: true,
  });
  run('npm', 'ci', '--loglevel=error', '--no-audit');
});
afterAll(() => cluster?.remove());

function run(program: string, ...args: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync(program, args, {
    cwd: join(cluster.directory, 'clients'),
    encoding: 'utf8',
    timeout: 500_000,
  });
  expect(status, stdout + stderr).toBe(0);
  return stdout;
}

describe.each(['one-store', 'two-stores'])('on the eventual namespace %s, and a strong one', (eventual) => {
  const strong = `exact-${eventual}`;
  let urls: readonly string[];

  beforeAll(async () => {
    await cluster.client('us-1').putNamespace(strong, { mode: 'strong' });
    urls = [eventual, strong].map((namespace) => `redis://${namespace}:any@127.0.0.1:${port}`);
  });

  it('serves ioredis, node-redis, and the libraries on top of them', () => {
    expect(run(process.execPath, '--test-reporter=tap', 'libraries.mjs', ...urls)).toContain('# pass 8\n');
  });

  it('serves rate limits, batches and locks on several keys, in both modes', () => {
    expect(run(process.execPath, '--test-reporter=tap', 'both-modes.mjs', ...urls)).toContain('# pass 8\n');
  });

  it('serves redis-py', () => {
    expect(run(pythonWithRedisClients(), 'redis_py.py', ...urls)).toBe('RESP2 works\nRESP3 works\n');
  });
});
