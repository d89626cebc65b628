// @module-tag ci

import { runCommand } from '@meridian/server/cli/command-line.testing';
import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../support/cluster.ts';
import { writeLayoutFiles } from '../support/joining-region.ts';

const KEYS = Array.from({ length: 20 }, (_none, at) => `cart:${at}`);
const MODES = ['eventual', 'strong'] as const;

// `long-runs/layout-changes.test.ts` does this with four regions under load, and takes the region out again.
it('gives all data to a region that joins the running cluster', async () => {
  const cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'] });
  onTestFinished(() => cluster.remove());
  const files = await writeLayoutFiles(cluster, 'eu');
  await cluster.start('us-1', { args: ['--cluster', files.without] });
  await cluster.waitUntilConnected(['us-1']);
  for (const mode of MODES) {
    const client = cluster.client('us-1', { namespace: mode });
    await client.putNamespace(mode, { mode });
    for (const key of KEYS) await client.put(key, `${mode} ${key}`);
  }

  await cluster.start('eu-1', { args: ['--cluster', files.with] });
  const apply = ['layout', 'apply', files.with, '--yes', '--endpoint', cluster.url('us-1')];
  const { code, out, err } = await runCommand(apply, { folder: cluster.directory });
  expect([code, out], err).toEqual([0, expect.stringContaining('The cluster has the new layout')]);

  // Without the first region, the responses can only come from the store of the new one.
  await cluster.process('us-1').kill();
  for (const mode of MODES) {
    const client = cluster.client('eu-1', { namespace: mode, consistency: 'eventual' });
    for (const key of KEYS) expect((await client.get(key))?.value).toBe(`${mode} ${key}`);
  }
});
