// @module-tag ci

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { runMeridian } from '../support/meridian-process.ts';

const KEYS = Array.from({ length: 30 }, (_none, at) => `key-${at}`).sort();

it('a file of one node changes no layout, unless the node adopts the store as a copy', async () => {
  const cluster = await newCluster({ eu: ['eu-1'], us: ['us-1'] });
  onTestFinished(() => cluster.remove());
  await cluster.startAll();
  const client = cluster.client('eu-1', { consistency: 'quorum', timeoutMs: 30_000 });
  await client.layout();
  await Promise.all(KEYS.map((key) => client.put(key, key)));

  const file = JSON.parse(await readFile(cluster.file, 'utf8')) as { cluster: string; regions: object[] };
  const alone = { ...file, wan: undefined, regions: file.regions.slice(0, 1) };
  await cluster.process('eu-1').stop();
  await writeFile(cluster.file, JSON.stringify(alone));
  await cluster.start('eu-1');
  await cluster.waitUntilConnected();
  await eventually(async () => (await cluster.client('us-1').layout()).differingNodes.includes('eu-1'), {
    what: 'the report',
  });
  expect((await client.get(KEYS[0]!))?.value).toBe(KEYS[0]);

  await Promise.all(cluster.nodes.map((node) => cluster.process(node).stop()));
  await writeFile(cluster.file, JSON.stringify({ ...alone, cluster: 'copy' }));
  await cluster.start('eu-1', { args: ['--adopt-store', file.cluster] });
  const path = join(cluster.directory, 'copy.ndjson');
  const exported = await runMeridian(['export', path, '--endpoint', cluster.url('eu-1')], {
    folder: cluster.directory,
  });
  expect(exported).toMatchObject({ code: 0 });
  expect((await readFile(path, 'utf8')).match(/(?<="key":")[^"]+/g)?.sort()).toEqual(KEYS);
});
