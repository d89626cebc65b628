// @module-tag release/upgrades

import { readFile, rm, writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../../released/program.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { ask } from '../../support/http.ts';
import { runMeridian } from '../../support/meridian-process.ts';

const MODES = ['eventual', 'strong'] as const;
const FIRST_NODES = ['us-1', 'us-2', 'eu-1', 'ap-1'];
const keysCalled = (prefix: string) => Array.from({ length: 200 }, (_none, at) => `${prefix}-${at}`).sort();
const [GONE, KEPT] = [keysCalled('gone'), keysCalled('kept')];
/** The rows of the kept keys in a region, with room for the catalog's rows. Tombstones and old copies exceed it. */
const KEPT_ROWS_MAX = MODES.length * KEPT.length + 30;

interface File {
  regions: { nodes: { name: string; joined?: number }[] }[];
}

/** Returns a function that stops all nodes, and starts them with a file that also has the `added` nodes, one revision each. */
async function offlineChangesOf(cluster: Cluster) {
  const whole = await readFile(cluster.file, 'utf8');
  return async (added: readonly string[], executable?: string): Promise<readonly string[]> => {
    await Promise.all(cluster.nodes.map((node) => cluster.process(node)?.stop()));
    const [file, nodes] = [JSON.parse(whole) as File, [...FIRST_NODES, ...added]];
    for (const region of file.regions)
      region.nodes = region.nodes
        .filter(({ name }) => nodes.includes(name))
        .map((node) => ({ ...node, joined: added.indexOf(node.name) + 2 }));
    await writeFile(cluster.file, JSON.stringify(file));
    await Promise.all(nodes.map((node) => cluster.start(node, executable ? { executable } : {})));
    await cluster.waitUntilConnected(nodes);
    await eventually(async () => (await cluster.client('us-1').layout()).differingNodes.length === 0, {
      what: 'an agreed layout',
    });
    return nodes;
  };
}

/** Uses plain HTTP, because a strong key's tombstone would be kept for minutes for the retries of the client. */
async function writeAll(cluster: Cluster, method: 'PUT' | 'DELETE', keys: readonly string[]): Promise<void> {
  const write = async (namespace: string, key: string): Promise<boolean> => {
    const url = `${cluster.url('ap-1')}/namespaces/${namespace}/kv/${key}?consistency=strong`;
    const { status, body } = await ask(url, { method, body: method === 'PUT' ? { value: key } : undefined });
    if (status >= 300) throw new Error(JSON.stringify(body));
    return true;
  };
  await Promise.all(
    MODES.map(async (namespace) => {
      for (const key of keys) await eventually(() => write(namespace, key), { what: `${method} of ${key}` });
    }),
  );
}

async function expectOnlyKeptKeys(cluster: Cluster, node: string): Promise<void> {
  for (const namespace of MODES) {
    const client = cluster.client(node, { namespace, timeoutMs: 30_000 });
    const values = await Promise.all([...GONE, ...KEPT].map((key) => client.get(key, { consistency: 'strong' })));
    expect(values.flatMap((found) => found?.value ?? [])).toEqual(KEPT);
  }
}

it('keys that were deleted after an offline change of 0.10.0 stay deleted, during the upgrade and after it', async () => {
  const cluster = await newCluster({ us: ['us-1', 'us-2', 'us-3'], eu: ['eu-1', 'eu-2'], ap: ['ap-1'] });
  onTestFinished(() => cluster.remove());
  const [restartWith, released] = [await offlineChangesOf(cluster), await releasedProgram('0.10.0')];
  await restartWith([], released);
  const admin = cluster.client('ap-1', { timeoutMs: 30_000 });
  for (const mode of MODES) await admin.putNamespace(mode, { mode, placement: 'all', keepDeletedSeconds: 0 });
  await writeAll(cluster, 'PUT', [...GONE, ...KEPT]);
  const nodes = await restartWith(['us-3'], released);
  const rowsIn = async (node: string) => Number((await cluster.client(node).health()).store.records);
  await writeAll(cluster, 'DELETE', GONE);
  for (const node of ['ap-1', 'eu-1'])
    await eventually(async () => (await rowsIn(node)) < KEPT_ROWS_MAX, { what: `garbage collection on ${node}` });

  // A new disk of this release reads the old copies of its neighbours, which still run 0.10.0.
  await cluster.process('us-3').stop();
  await rm(cluster.storeDirectory('us-3'), { recursive: true });
  await cluster.start('us-3');
  await cluster.waitUntilConnected(nodes);
  await expectOnlyKeptKeys(cluster, 'us-3');
  const { stdout } = await runMeridian(['status', '--endpoint', cluster.url('us-3')], { folder: cluster.directory });
  expect(stdout.join(' ')).toMatch(/old copies of moved keys may remain on ap-1, eu-1, us-1, us-2/);
  const plan = await runMeridian(['layout', 'plan', '--endpoint', cluster.url('us-3')], { folder: cluster.directory });
  expect(plan.stdout.join(' ')).toMatch(/may remain on ap-1, eu-1, us-1, us-2\. .* upgrade it first/);

  // The others are upgraded in the same stop that adds a node.
  await restartWith(['us-3', 'eu-2']);
  await eventually(async () => (await admin.health()).layout?.oldCopies?.length === 0, { what: 'clean stores' });
  await expectOnlyKeptKeys(cluster, 'eu-2');
  const rowsInRegion = (await rowsIn('us-1')) + (await rowsIn('us-2')) + (await rowsIn('us-3'));
  expect(rowsInRegion).toBeLessThan(KEPT_ROWS_MAX);
});
