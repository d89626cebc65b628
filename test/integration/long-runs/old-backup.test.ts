// @module-tag release/recovery

import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { MeridianProcess, runMeridian } from '../../support/meridian-process.ts';

const PAGE = new URL('../../../docs/operations/backups.md', import.meta.url);
const KEYS = Array.from({ length: 20 }, (_none, at) => `cart/${at}`);
const NAMESPACES = ['default', 'strong', 'moved'] as const;

let cluster: Cluster | undefined;
let copy: MeridianProcess | undefined;
afterEach(async () => {
  await copy?.kill();
  await cluster?.remove();
  cluster = undefined;
});

/** The code blocks of the section, with free ports. The comments of the commands are left out. */
async function documentedSteps() {
  const port = await freeBasePort(2);
  const section = (await readFile(PAGE, 'utf8')).split('\n## ').find((text) => text.startsWith('A copy of one store'));
  const blocks = [...(section ?? '').matchAll(/```\w+\n([^`]+)```/g)].map(([, block = '']) =>
    block.replaceAll(':8099', `:${port}`).replaceAll(':9099', `:${port + 1}`),
  );
  const commands = blocks.slice(1).flatMap((block) => block.trim().split('\n'));
  return { file: blocks[0] ?? '', commands: commands.map((line) => line.replace(/ +#.*/, '').split(' ').slice(1)) };
}

it('gives deleted keys back from a copy of a store, as documented, and leaves the old cluster alone', async () => {
  const started = await newCluster({ 'us-east': ['us-1'], 'eu-central': ['eu-1', 'eu-2'], 'ap-northeast': ['ap-1'] });
  cluster = started;
  await started.startAll();
  const clientOf = (namespace: string) => started.client('us-1', { namespace });
  await clientOf('strong').putNamespace('strong', { mode: 'strong' });
  await clientOf('moved').putNamespace('moved', { placement: { 'us-east': 1 } });
  for (const namespace of NAMESPACES) for (const key of KEYS) await clientOf(namespace).put(key, `old ${key}`);
  // From now on, the stores hold a layout with the addresses of all nodes.
  await clientOf('moved').putNamespace('moved', { placement: { 'eu-central': 1 } });
  await vi.waitUntil(async () => (await clientOf('moved').layoutChange()).phase === 'stable', { timeout: 300_000 });

  await started.process('eu-1').stop();
  await cp(started.storeFolder('eu-1'), join(started.folder, 'backup-eu-1'), { recursive: true });
  await started.start('eu-1');
  await started.waitUntilConnected();
  for (const namespace of NAMESPACES) for (const key of KEYS) await clientOf(namespace).delete(key);

  const { file, commands } = await documentedSteps();
  await writeFile(join(started.folder, 'backup.yaml'), file);
  const [makeSecret = [], serve = [], exportRows = [], importRows = []] = commands;
  const run = async (args: readonly string[]) => {
    const { code, stderr } = await runMeridian(args, { folder: started.folder });
    expect([args, code, stderr]).toEqual([args, 0, expect.anything()]);
  };
  await run(makeSecret);
  const process = new MeridianProcess(serve, { folder: started.folder });
  copy = process;
  await process.waitFor('the copy is ready', () => process.events('ready').length > 0);
  for (const namespace of NAMESPACES) {
    await run([...exportRows, '--namespace', namespace]);
    await run([...importRows, '--namespace', namespace, '--endpoint', started.url('us-1')]);
    const found = new Map<string, unknown>();
    for await (const { key, value } of clientOf(namespace).list({ values: true })) found.set(key, value);
    const held = await Promise.all(KEYS.map((key) => clientOf(namespace).ring(key)));
    const expected = KEYS.filter((_key, at) => held[at]?.preferenceList.some(({ store }) => store === 'eu-1'));
    expect(expected.length).toBeGreaterThan(0);
    expect(found).toEqual(new Map(expected.map((key) => [key, `old ${key}`])));
  }
  // It has looked for no other node.
  expect(process.events().filter(({ peer }) => peer !== undefined)).toEqual([]);
});
