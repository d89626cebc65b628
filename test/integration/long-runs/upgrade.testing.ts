import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { MIXES, type Mix } from '../../chaos/mixes.ts';
import { runMix } from '../../chaos/run-mix.ts';
import { releasedProgram } from '../../released/program.ts';
import type { Release } from '../../released/releases.ts';
import { type Cluster, type NodeStore, newCluster } from '../../support/cluster.ts';
import { runMeridian } from '../../support/meridian-process.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';

/** Upgrades clusters of these releases under load, and tries a rollback before and after `meridian upgrade finish`. */
export function itUpgradesAndRollsBack(releases: readonly Release[]): void {
  it.each(releases)(
    'takes a cluster from %s to this version and back, node by node, while clients work',
    async (release) => {
      const { checks, counts } = await runMix({
        mix: { ...(MIXES.find(({ name }) => name === 'upgrade') as Mix), release },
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
    },
  );

  describe.each(releases)('after an upgrade from %s is finished', itTriesLateRollback);
}

function itTriesLateRollback(release: Release): void {
  let executable: string;
  let server: PostgresServer;
  beforeAll(async () => {
    [executable, server] = await Promise.all([releasedProgram(release), PostgresServer.start()]);
  });
  afterAll(() => server?.remove());

  const stores = [
    ['an embedded store', 'written by another version (format 12)', () => 'us-1'],
    [
      'a store on PostgreSQL',
      `made by a newer version (0011_protocol_19)`,
      async (): Promise<NodeStore> => ({ name: 'us-1', store: server.url(await server.newDatabase()) }),
    ],
  ] as const;

  async function expectRejection(cluster: Cluster, line: string): Promise<void> {
    const back = cluster.spawn('us-1', { executable });
    expect((await back.ended).code).not.toBe(0);
    expect(back.stderr.filter((text) => text.startsWith('meridian: '))).toEqual([expect.stringContaining(line)]);
  }

  it.each(stores)('the release rejects %s of a new cluster, also after a crash', async (_what, line, place) => {
    const cluster = await newCluster({ 'us-east': [await place()] });
    onTestFinished(() => cluster.remove());
    const node = await cluster.start('us-1');
    await cluster.client('us-1').increment('n');
    await node.kill();
    await expectRejection(cluster, line);
  });

  it.each(stores)('the release rejects %s in one line', async (_what, line, place) => {
    const cluster = await newCluster({ 'us-east': [await place()] });
    try {
      const old = await cluster.start('us-1', { executable });
      await cluster.client('us-1').put('k', 'written by the release');
      await old.stop();
      // Until the upgrade is finished, the node can go back.
      await (await cluster.start('us-1')).stop();
      await (await cluster.start('us-1', { executable })).stop();
      const upgraded = await cluster.start('us-1');
      const { directory } = cluster;
      const status = ['status', '--endpoint', cluster.url('us-1')];
      expect((await runMeridian(status, { folder: directory })).stdout.join('\n')).toContain(
        '"meridian upgrade finish"',
      );
      const finished = await runMeridian(['upgrade', 'finish', '--endpoint', cluster.url('us-1')], {
        folder: directory,
      });
      expect([finished.code, finished.stderr]).toEqual([0, []]);
      await upgraded.stop();
      await expectRejection(cluster, line);
      await cluster.start('us-1');
      expect((await cluster.client('us-1').get('k'))?.value).toBe('written by the release');
    } finally {
      await cluster.remove();
    }
  });
}
