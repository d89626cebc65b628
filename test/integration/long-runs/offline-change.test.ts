// @module-tag release/upgrades

import { readFile, writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../../released/program.ts';
import { newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';

const KEYS = Array.from({ length: 100 }, (_none, at) => `key-${at}`);

it('a store in the middle of an offline change is finished on 0.11.0, and then upgraded with all its keys', async () => {
  const executable = await releasedProgram('0.11.0');
  const cluster = await newCluster({ eu: ['eu-1', 'eu-2'] });
  onTestFinished(() => cluster.remove());
  const stopAll = () => Promise.all(cluster.nodes.map((node) => cluster.process(node).stop()));
  const client = cluster.client('eu-1', { namespace: 'shop', timeoutMs: 30_000 });
  await cluster.startAll({ executable });
  await client.putNamespace('shop', { mode: 'strong', placement: { eu: 1 } });
  const { version } = await client.layout();
  await Promise.all(KEYS.map((key) => client.put(key, key)));
  await eventually(async () => (await cluster.client('eu-2').health()).layout?.version === version, {
    what: 'a layout',
  });
  await stopAll();

  const file = JSON.parse(await readFile(cluster.file, 'utf8')) as { regions: { nodes: object[] }[] };
  Object.assign(file.regions[0]!.nodes[1]!, { capacity: 4 });
  await writeFile(cluster.file, JSON.stringify(file));
  await (await cluster.start('eu-1', { executable })).stop();
  const refused = cluster.spawn('eu-1');
  expect((await refused.ended).code).not.toBe(0);
  expect(refused.tail()).toContain('Start all nodes on release 0.11.0');

  await cluster.startAll({ executable });
  const isFinished = async (node: string) => (await cluster.client(node).health()).layout?.version === version + 1;
  await eventually(async () => (await isFinished('eu-1')) && isFinished('eu-2'), { what: 'the end of the change' });
  await stopAll();
  await cluster.startAll();
  expect(await Promise.all(KEYS.map(async (key) => (await client.get(key))?.value))).toEqual(KEYS);
});
