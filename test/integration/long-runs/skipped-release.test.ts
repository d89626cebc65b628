// @module-tag release/recovery

import { describe, expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../../released/program.ts';
import { FIRST, OLDEST_PEER } from '../../released/releases.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { runMeridian } from '../../support/meridian-process.ts';

const [US, EU] = ['us-1', 'eu-1'];
const TOO_OLD = '0.5.0';

/** A running cluster of a release, with the counter `n` at 1. */
async function madeBy(release: string): Promise<Cluster> {
  const cluster = await newCluster({ 'us-east': [US], 'eu-central': [EU] });
  onTestFinished(() => cluster.remove());
  await cluster.startAll({ executable: await releasedProgram(release) });
  await cluster.client(US).put('n', 1);
  await expectAtAll(cluster, 1);
  return cluster;
}

/** Without `release`, the node goes on with the program of this checkout. */
async function restart(cluster: Cluster, node: string, release?: string): Promise<void> {
  await cluster.process(node).stop();
  await cluster.start(node, release ? { executable: await releasedProgram(release) } : {});
}

async function expectAtAll(cluster: Cluster, value: number): Promise<void> {
  for (const node of cluster.nodes)
    await expect.poll(async () => (await cluster.client(node).get('n'))?.value).toBe(value);
}

async function expectNoStart(cluster: Cluster, node: string, line: string, release?: string): Promise<void> {
  await cluster.process(node).stop();
  const rejected = cluster.spawn(node, release ? { executable: await releasedProgram(release) } : {});
  expect((await rejected.ended).code).not.toBe(0);
  expect(rejected.stderr.filter((text) => text.startsWith('meridian: '))).toEqual([expect.stringContaining(line)]);
}

const healthOf = async (cluster: Cluster, node: string) => (await fetch(`${cluster.url(node)}/health/`)).text();

describe.each([FIRST, TOO_OLD])('a cluster of %s', (release) => {
  it('keeps a node from starting with this version, which can then go back', async () => {
    const cluster = await madeBy(release);
    await expectNoStart(cluster, US, 'the upgrade to 0.6.0 is not finished at eu-1');
    await restart(cluster, US, release);
    await cluster.client(US).put('n', 2);
    await expectAtAll(cluster, 2);
  });

  it('can be stopped and started with this version, and then goes back only to 0.6.0', async () => {
    const cluster = await madeBy(release);
    await cluster.process(EU).stop();
    for (const node of [US, EU]) await restart(cluster, node);
    await cluster.waitUntilConnected();
    await expect
      .poll(() =>
        cluster
          .client(US)
          .increment('n')
          .then(() => true),
      )
      .toBe(true);
    await expectAtAll(cluster, 2);
    await expectNoStart(cluster, EU, 'written by another version', release);
    await restart(cluster, EU, OLDEST_PEER);
    await expect
      .poll(() =>
        cluster
          .client(EU)
          .increment('n')
          .then(() => true),
      )
      .toBe(true);
    await expectAtAll(cluster, 3);
  });

  it('is rejected by a node that was started with this version while the others were down', async () => {
    const cluster = await madeBy(release);
    await cluster.process(US).stop();
    await restart(cluster, EU);
    await restart(cluster, US, release);
    await expect.poll(() => healthOf(cluster, EU)).toContain('Upgrade it to 0.6.0');
  });
});

describe('a cluster whose upgrade to 0.6.0 is not finished', () => {
  async function unfinished(): Promise<Cluster> {
    const cluster = await madeBy(TOO_OLD);
    for (const node of [US, EU]) await restart(cluster, node, OLDEST_PEER);
    await cluster.waitUntilConnected();
    return cluster;
  }

  it('takes this version once it is', async () => {
    const cluster = await unfinished();
    await expectNoStart(cluster, US, 'meridian upgrade finish');
    await restart(cluster, US, OLDEST_PEER);
    await cluster.waitUntilConnected();
    const finish = ['upgrade', 'finish', '--endpoint', cluster.url(US)];
    await expect.poll(async () => (await runMeridian(finish, { folder: cluster.directory })).code).toBe(0);
    await restart(cluster, US);
    await cluster.client(US).put('n', 2);
    await expectAtAll(cluster, 2);
  });

  it('can be stopped and started with this version, and then has all features', async () => {
    const cluster = await unfinished();
    await cluster.process(EU).stop();
    for (const node of [US, EU]) await restart(cluster, node);
    await cluster.waitUntilConnected();
    await cluster.client(US).putNamespace('whole', { atomicOnly: true });
    await cluster.client(EU).increment('n');
    await expectAtAll(cluster, 2);
    expect(await cluster.client(US).finishUpgrade()).toMatchObject({ isFinished: true });
  });

  it('gets nothing from a node of this version, and can still go back to 0.5.0', async () => {
    const cluster = await unfinished();
    await cluster.process(EU).stop();
    await restart(cluster, US);
    await cluster.client(US).put('n', 2);
    await restart(cluster, EU, OLDEST_PEER);
    await expect.poll(() => healthOf(cluster, US)).toContain('its upgrade to 0.6.0 is not finished');
    await restart(cluster, EU, TOO_OLD);
    expect((await cluster.client(EU).get('n'))?.value).toBe(1);
    // What the rejection advises.
    for (const node of [EU, US]) await restart(cluster, node, OLDEST_PEER);
    await expectAtAll(cluster, 2);
  });
});
