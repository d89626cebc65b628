// @module-tag ci

import { rename } from 'node:fs/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { releasedProgram } from '../released/program.ts';
import { NEWEST, OLDER_RELEASES, type Release } from '../released/releases.ts';
import { embeddedStores } from '../released/stores.ts';
import type { Cluster } from '../support/cluster.ts';

const [US, EU, AP] = ['us-east-1', 'eu-central-1', 'ap-northeast-1'];

// The last release is in this state on the stores of the release before it.
describe(`in a running cluster whose upgrade to ${NEWEST} was never finished`, () => {
  let cluster: Cluster;
  let executable: string;
  beforeEach(async () => {
    executable = await releasedProgram(NEWEST);
    cluster = await embeddedStores(OLDER_RELEASES.at(-1) as Release, 'leveldb-stopped.tar.gz');
    await cluster.startAll({ executable });
  });
  afterEach(() => cluster.remove());

  const client = (node: string) => cluster.client(node, { timeoutMs: 30_000 });

  async function expectNoStart(node: string): Promise<void> {
    const rejected = cluster.spawn(node);
    expect((await rejected.ended).code).not.toBe(0);
    expect(rejected.stderr.filter((text) => text.startsWith('meridian: '))).toEqual([
      expect.stringMatching(`the upgrade to ${NEWEST} is not finished at .*${EU}.* Stop all nodes`),
    ]);
  }

  async function expectReplicated(key: string): Promise<void> {
    await cluster.waitUntilConnected();
    await client(US).put(key, 1);
    for (const node of [EU, AP]) await expect.poll(async () => (await client(node).get(key))?.value).toBe(1);
  }

  it('a node does not start, with its disk or a blank one, and starts once the upgrade is finished', async () => {
    const [disk, setAside] = [cluster.storeDirectory(US), `${cluster.storeDirectory(US)}.kept`];
    await cluster.process(US).stop();
    await expectNoStart(US);
    await rename(disk, setAside);
    await expectNoStart(US);
    await rename(disk, `${disk}.blank`);
    await rename(setAside, disk);

    await cluster.start(US, { executable });
    await expectReplicated('rolled back');
    // A finished upgrade would have cut off the nodes of the release before.
    for (const node of cluster.nodes) expect(await client(node).upgradeStatus()).toMatchObject({ isFinished: false });

    await client(US).finishUpgrade();
    await cluster.process(US).stop();
    await cluster.start(US);
    await expectReplicated('upgraded');
  });

  it('a node that was started while the others were down is kept apart, until all are stopped and started', async () => {
    await Promise.all(cluster.nodes.map((node) => cluster.process(node).stop()));
    await cluster.start(US);
    await client(US).put('alone', 1);
    await Promise.all([EU, AP].map((node) => cluster.start(node, { executable })));
    await expect
      .poll(async () => String((await client(US).health()).problems))
      .toContain(`its upgrade to ${NEWEST} is not finished. Stop all nodes`);
    expect(await client(EU).get('alone')).toBeUndefined();
    expect(await client(EU).upgradeStatus()).toMatchObject({ isFinished: false });

    await Promise.all(cluster.nodes.map((node) => cluster.process(node).stop()));
    await cluster.startAll();
    await expectReplicated('together');
    await expect.poll(async () => (await client(EU).get('alone'))?.value).toBe(1);
  });
});
