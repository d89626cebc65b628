// @module-tag release/clients

import { spawn, spawnSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { haproxyWithRedis } from '../../apps/proxies/configurations.ts';
import { type RunningProxy, startProxy } from '../../apps/proxies/proxy.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { requireDownload } from '../../support/requirements.ts';

/** What `test/apps/redis-clients/steady-load.mjs` prints for each client library. */
interface Outcome {
  readonly acknowledged: number;
  readonly applied: number;
  readonly reconnects: number;
  readonly errors: readonly string[];
}
type Outcomes = Readonly<Record<'ioredis' | 'node-redis', Outcome>>;

/** Not the default of the tests: the load balancer needs the delay to notice a stop. */
const STOP_DELAY = ['--stop-delay-ms', '5000'];

let cluster: Cluster;
let redisPorts: ReadonlyMap<string, number>;
let proxy: RunningProxy | undefined;
let front: string;

beforeAll(async () => {
  requireDownload('packages from npm');
  // The load balancer knows the first three. The fourth lets keys keep three replicas when one node is removed.
  cluster = await newCluster({ us: ['us-1', 'us-2', 'us-3', 'us-4'] });
  const clients = join(cluster.directory, 'clients');
  cpSync(join(import.meta.dirname, '../../apps/redis-clients'), clients, { recursive: true });
  const installed = spawnSync('npm', ['ci', '--loglevel=error', '--no-audit'], { cwd: clients, encoding: 'utf8' });
  expect(installed.status, installed.stderr).toBe(0);
  redisPorts = await cluster.startAllWithRedis(() => ({ args: STOP_DELAY }));
  await cluster.client('us-1').putNamespace('exact', { mode: 'strong', placement: { us: 3 } });
  front = `127.0.0.1:${await freeBasePort(1)}`;
  const configuration = haproxyWithRedis({ front, nodes: [...redisPorts.values()].map((port) => `127.0.0.1:${port}`) });
  proxy = await startProxy(
    configuration,
    cluster.nodes.map((node) => cluster.place(node).http),
  );
});
afterAll(async () => {
  await proxy?.[Symbol.asyncDispose]();
  await cluster?.remove();
});

/** Increments strong counters through the load balancer while `operate` runs. */
async function underLoad(prefix: string, operate: () => Promise<void>): Promise<Outcomes> {
  const load = spawn(process.execPath, ['steady-load.mjs', `redis://exact:any@${front}`, prefix], {
    cwd: join(cluster.directory, 'clients'),
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void load.kill());
  const lines = createInterface(load.stdout)[Symbol.asyncIterator]();
  expect((await lines.next()).value).toBe('connected');
  await operate();
  load.stdin.end();
  const { value: report } = await lines.next();
  if (report === undefined) throw new Error('The clients have failed, and printed why.');
  return JSON.parse(report) as Outcomes;
}

function expectWhatTheManualSays({ ioredis, 'node-redis': nodeRedis }: Outcomes): void {
  // For the figures in the manual.
  console.log(JSON.stringify({ ioredis, nodeRedis }));
  expect(Math.min(ioredis.reconnects, nodeRedis.reconnects)).toBeGreaterThan(0);
  expect(ioredis).toMatchObject({ errors: [], applied: ioredis.acknowledged });
  // Each connection has one command in flight.
  expect(nodeRedis.errors.length).toBeLessThanOrEqual(nodeRedis.reconnects);
  expect(nodeRedis.errors.filter((message) => message !== 'Socket closed unexpectedly')).toEqual([]);
  expect(nodeRedis.applied).toBe(nodeRedis.acknowledged);
}

it('moves Redis clients in a rolling restart, and applies no command twice', async () => {
  const outcomes = await underLoad('restart', async () => {
    for (const [node, port] of redisPorts) {
      await cluster.process(node).stop();
      await cluster.start(node, { args: [...STOP_DELAY, '--redis-listen', `127.0.0.1:${port}`] });
      await cluster.waitUntilConnected();
    }
  });
  expectWhatTheManualSays(outcomes);
});

it('moves Redis clients from a node that a layout change removes', async () => {
  const file = JSON.parse(readFileSync(cluster.file, 'utf8')) as { regions: [{ nodes: unknown[] }] };
  const [us] = file.regions;
  const smaller = { ...us, nodes: us.nodes.toSpliced(2, 1), formerStores: [{ name: 'us-3', left: 2 }] };
  writeFileSync(join(cluster.directory, 'smaller.yaml'), JSON.stringify({ ...file, regions: [smaller] }));
  const outcomes = await underLoad('departure', async () => {
    const apply = ['layout', 'apply', 'smaller.yaml', '--yes', '--endpoint', cluster.url('us-1')];
    const { code, err } = await runCommand(apply, { folder: cluster.directory });
    expect(code, err).toBe(0);
    await sleep(1_000);
  });
  expectWhatTheManualSays(outcomes);
});
