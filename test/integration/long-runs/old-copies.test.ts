// @module-tag release/upgrades

import { readFile, writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { unpack } from '../../released/stores.ts';
import { newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';

const MODES = ['eventual', 'strong'] as const;
/** The revisions in which nodes were added to the file. The others are in the first. */
const JOINED: Readonly<Record<string, number>> = { 'us-3': 2 };
const keysCalled = (prefix: string) => Array.from({ length: 200 }, (_none, at) => `${prefix}-${at}`).sort();
const [GONE, KEPT] = [keysCalled('gone'), keysCalled('kept')];
/** The rows of the kept keys in a region, with room for the catalog's rows. Tombstones and old copies exceed it. */
const KEPT_ROWS_MAX = MODES.length * KEPT.length + 30;

// The release added us-3 offline, which left old copies at us-1 and us-2. Then it deleted `GONE`, and collected the tombstones.
it('keys that 0.10.0 deleted after an offline change stay deleted', async () => {
  const cluster = await newCluster({ us: ['us-1', 'us-2', 'us-3'], eu: ['eu-1'], ap: ['ap-1'] });
  onTestFinished(() => cluster.remove());
  unpack('0.10.0', 'old-copies.tar.gz', cluster.directory);
  const file = JSON.parse(await readFile(cluster.file, 'utf8')) as { regions: { nodes: { name: string }[] }[] };
  for (const node of file.regions.flatMap(({ nodes }) => nodes))
    Object.assign(node, { joined: JOINED[node.name] ?? 1 });
  await writeFile(cluster.file, JSON.stringify(file));

  await cluster.startAll();
  const admin = cluster.client('ap-1', { timeoutMs: 30_000 });
  await eventually(async () => (await admin.health()).layout?.oldCopies.length === 0, { what: 'clean stores' });
  for (const namespace of MODES) {
    const client = cluster.client('eu-1', { namespace, timeoutMs: 30_000 });
    const values = await Promise.all([...GONE, ...KEPT].map((key) => client.get(key, { consistency: 'strong' })));
    expect(values.flatMap((found) => found?.value ?? [])).toEqual(KEPT);
  }
  const rowsIn = async (node: string) => Number((await cluster.client(node).health()).store.records);
  const rowsInRegion = (await rowsIn('us-1')) + (await rowsIn('us-2')) + (await rowsIn('us-3'));
  expect(rowsInRegion).toBeLessThan(KEPT_ROWS_MAX);
});
