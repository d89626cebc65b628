// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { MeridianClient } from '@meridian/client';
import { expect, it, onTestFinished } from 'vitest';
import { mixOf } from '../../chaos/mixes.ts';
import { runMix } from '../../chaos/run-mix.ts';
import { releasedClient, releasedProgram } from '../../released/program.ts';
import { NEWEST } from '../../released/releases.ts';
import { newCluster } from '../../support/cluster.ts';
import { runMeridian } from '../../support/meridian-process.ts';
import { storeIn } from '../../support/postgres/databases.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { callDuring, EVENTUAL, STRONG } from '../../uptime/application.ts';

/** Long enough for the clients to leave a draining node. */
const DRAIN = ['--stop-delay-ms', '1000'];
/** How long the clients go on after the upgrade is finished. */
const FINISHED_MS = 2_000;

it(`keeps all guarantees while the nodes go from ${NEWEST} to this version and back`, async () => {
  const { checks, counts } = await runMix({
    mix: mixOf('upgrade'),
    shape: 'mixed',
    regions: 3,
    seconds: 1,
    seed: 1,
    clients: 10,
    requestsPerSecond: 25,
  });
  expect([...checks].flatMap(([, findings]) => findings)).toEqual([]);
  expect([...checks.keys()]).toContain('failures elsewhere');
  expect(counts.ok).toBeGreaterThan(100);
});

it(`fails no call of this client or that of ${NEWEST} in an upgrade, a rollback, and an upgrade that is finished`, async () => {
  const [released, server] = await Promise.all([releasedProgram(NEWEST), PostgresServer.start()]);
  onTestFinished(() => server.remove());
  const cluster = await newCluster({
    us: ['us-1'],
    eu: [{ name: 'eu-1', store: storeIn(server, 'eu') }],
    ap: ['ap-1'],
  });
  onTestFinished(() => cluster.remove());
  await cluster.startAll({ executable: released, args: DRAIN });
  const admin = cluster.client('us-1', { namespace: EVENTUAL, timeoutMs: 30_000 });
  await admin.putNamespace(EVENTUAL, {});
  await admin.putNamespace(STRONG, { mode: 'strong' });

  async function upgrade(): Promise<void> {
    for (const executable of [undefined, released, undefined])
      for (const node of cluster.nodes) {
        expect((await cluster.process(node).stop()).code).toBe(0);
        await cluster.start(node, { executable, args: DRAIN });
        await cluster.waitUntilConnected();
      }
    expect(await admin.upgradeStatus()).toMatchObject({ isFinished: false });
    expect(await admin.finishUpgrade()).toMatchObject({ isFinished: true });
    await sleep(FINISHED_MS);
  }

  const clients = Object.entries({ 'today/': MeridianClient, 'released/': await releasedClient(NEWEST) });
  const options = { endpoints: cluster.nodes.map((node) => cluster.url(node)), namespace: EVENTUAL, timeoutMs: 30_000 };
  const upgraded = upgrade();
  const noticed = await Promise.all(
    clients.map(async ([prefix, Client]) => {
      const client = new Client(options);
      onTestFinished(() => client.close());
      return { prefix, ...(await callDuring(() => upgraded, client, admin, prefix)) };
    }),
  );
  for (const { prefix, tallies, errors, wrongResults } of noticed) {
    expect({ prefix, errors, wrongResults }).toEqual({ prefix, errors: [], wrongResults: [] });
    expect([...tallies].filter(([, { succeeded }]) => succeeded === 0)).toEqual([]);
  }
});

it(`does not report the upgrade as finished through a node that still runs ${NEWEST}`, async () => {
  const cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'] });
  onTestFinished(() => cluster.remove());
  await cluster.startAll({ executable: await releasedProgram(NEWEST) });
  const finish = () =>
    runMeridian(['upgrade', 'finish', '--endpoint', cluster.url('us-1')], { folder: cluster.directory });
  expect((await finish()).code).toBe(0);
  await cluster.process('eu-1').stop();
  await cluster.start('eu-1');
  await cluster.waitUntilConnected();
  expect(await finish()).toMatchObject({ code: 4, stderr: [expect.stringContaining(`us-1 runs ${NEWEST}`)] });
});
