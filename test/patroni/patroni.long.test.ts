// @module-tag release/patroni

// Starts etcd, Patroni, PostgreSQL and HAProxy on loopback, with the files of `deploy/patroni/configure`. After the conformance suite, two
// nodes share a store under the clients and checks of test/chaos. There is only one region, because other replicas would hide a lost write.
//
// Each test injects one fault of `faults.ts`. Writes must resume while the member is still faulty, the member must then rejoin by itself,
// and every acknowledged key must be readable. Debian's systemd units, the watchdog and partitions between members are not tested.

import { execFile } from 'node:child_process';
import { chmod, mkdtemp, realpath, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { violationsOf } from '../chaos/report.ts';
import { runMix } from '../chaos/run-mix.ts';
import { freeBasePort } from '../support/free-ports.ts';
import { ROOT } from '../tiers/tiers.ts';
import { expectRecovery, FAULTS, FROZEN_PRIMARY_WITHOUT_ETCD, RETURNING_PRIMARY } from './faults.ts';
import { PatroniCluster, PORTS, ROUTES } from './patroni-cluster.ts';
import type { EtcdApi } from './programs.ts';

let directory: string;
let cluster: PatroniCluster;
let hasFailed = false;

const CASES = FAULTS.flatMap((fault) => ROUTES.map((route) => ({ ...fault, route, name: `${fault.name}, ${route}` })));

describe("with etcd's v2 API", () => {
  useCluster('v2');

  it.each(ROUTES)('passes the conformance suite: %s', async (route) => {
    const env = { ...process.env, STORE_URL: cluster.storeUrl(route), NO_COLOR: '1' };
    const main = join(ROOT, 'test/conformance/own-database/main.ts');
    const { stdout } = await promisify(execFile)(process.execPath, [main], { env });
    expect(stdout).toMatch(/Tests +\d{2,} passed/);
  });

  itSurvives(CASES);
});

// The API matters when the leader's lease expires, and not for the route to the primary.
describe("with etcd's v3 API", () => {
  useCluster('v3');
  itSurvives([
    ...CASES.filter(({ name }) => name === 'killed primary, multi-host URL'),
    { ...FROZEN_PRIMARY_WITHOUT_ETCD, route: 'multi-host URL' },
  ]);

  it(`loses nothing, and recovers by the manual's steps: ${RETURNING_PRIMARY.name}`, () =>
    expectNoLoss({ ...RETURNING_PRIMARY, route: 'multi-host URL' }));
});

function useCluster(api: EtcdApi): void {
  beforeAll(async () => {
    directory = await realpath(await mkdtemp(join(tmpdir(), 'meridian-patroni-')));
    // If the tests run as root, Patroni runs as another user.
    await chmod(directory, 0o755);
    cluster = new PatroniCluster(directory, await freeBasePort(PORTS.length), api);
    await cluster.start().catch((error: unknown) => {
      hasFailed = true;
      throw error;
    });
  });
  beforeEach(async () => {
    await cluster.heal();
  });
  afterEach(({ task }) => {
    hasFailed ||= task.result?.state === 'fail';
  });
  afterAll(async () => {
    cluster?.kill();
    if (hasFailed) process.stdout.write(`The logs and histories are in ${directory}\n`);
    else await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  });
}

function itSurvives(cases: typeof CASES): void {
  it.each(cases)('loses nothing, stays linearizable and recovers without an operator: $name', expectNoLoss);
}

async function expectNoLoss(fault: (typeof CASES)[number]): Promise<void> {
  const name = fault.name.toLowerCase().replaceAll(/\W+/g, '_');
  const result = await runMix({
    mix: { name, description: fault.name, round: ({ world }) => expectRecovery(cluster, world, fault) },
    // Replicas in other regions would hide a lost write or a stale read.
    regions: 1,
    storeUrl: cluster.storeUrl(fault.route, name),
    // Exactly one round, which takes as long as it needs.
    seconds: 1,
    seed: 1,
    clients: 10,
    requestsPerSecond: 50,
    keep: join(directory, name),
  });
  expect(violationsOf(result)).toEqual([]);
  expect(result.counts.ok).toBeGreaterThan(100);
}
