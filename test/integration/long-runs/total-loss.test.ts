// @module-tag release/recovery

import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { runMeridian } from '../../support/meridian-process.ts';

const PAGE = new URL('../../../docs/operations/backups.md', import.meta.url);
const ADMIN = 'the-token-of-the-administrator-of-this-test';

async function meridian(cluster: Cluster, ...args: readonly string[]): Promise<string> {
  const env = { MERIDIAN_ENDPOINT: cluster.url('us-1'), MERIDIAN_TOKEN_FILE: 'admin.token' };
  const { code, stdout, stderr } = await runMeridian(args, { folder: cluster.folder, env });
  expect([args, code], [...stdout, ...stderr].join('\n')).toEqual([args, 0]);
  return stdout.join('\n');
}

async function startAll(cluster: Cluster): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
  const isFilled = async (node: string) => (await cluster.client(node, { token: ADMIN }).health()).store.isFilled;
  await eventually(async () => (await Promise.all(cluster.nodes.map(isFilled))).every(Boolean), {
    what: 'filled stores',
  });
}

/** Destroys all stores, and runs the commands of the runbook. A test has no terminal, so it answers the question with `--yes`. */
async function loseAndRecover(cluster: Cluster): Promise<void> {
  for (const node of cluster.nodes) {
    await cluster.process(node).kill();
    await rm(cluster.storeFolder(node), { recursive: true });
  }
  const section = (await readFile(PAGE, 'utf8'))
    .split('\n## ')
    .find((text) => text.startsWith('If everything is lost'));
  const lines = [...(section ?? '').matchAll(/```sh\n([^`]+)```/g)].flatMap(([, block = '']) =>
    block.trim().split('\n'),
  );
  expect(lines).toHaveLength(7);
  for (const [program, ...args] of lines.map((line) => line.trim().split(' '))) {
    if (program === 'rm') await rm(join(cluster.folder, args.at(-1) ?? ''));
    else if (args[0] === 'serve') await startAll(cluster);
    else await meridian(cluster, ...args, ...(args[1] === 'restore' ? ['--yes'] : []));
  }
}

it('the runbook brings back data, tokens and backups after the loss of everything, twice', async () => {
  const cluster = await newCluster({ 'us-east': ['us-1'], 'eu-central': ['eu-1'], 'ap-northeast': ['ap-1'] });
  onTestFinished(() => cluster.remove());
  const publicKey = await meridian(cluster, 'backup', 'key', 'backup.key');
  await writeFile(join(cluster.folder, 'admin.token'), ADMIN, { mode: 0o600 });
  const access = { tokens: [{ name: 'admin', tokenFile: './admin.token', roles: ['admin'] }] };
  const backup = { targets: [{ name: 'main', url: join(cluster.folder, 'backups'), publicKey, every: '1s' }] };
  await writeFile(
    cluster.file,
    JSON.stringify({ ...JSON.parse(await readFile(cluster.file, 'utf8')), access, backup }),
  );
  await startAll(cluster);
  const admin = cluster.client('us-1', { token: ADMIN });
  await admin.putNamespace('locks', { mode: 'strong' });
  await admin.putRole('locker', [{ verbs: ['read', 'write'], namespace: 'locks' }]);
  const { token } = await admin.createToken('shop', { roles: ['locker'] });
  const shop = cluster.client('eu-1', { token, namespace: 'locks' });

  for (const round of ['first', 'second']) {
    await shop.put('lock', round);
    await meridian(cluster, 'backup', 'create', 'main');
    // The backup may lack this one, whose version is known only to the client.
    const { head } = await shop.put('lock', round);
    await loseAndRecover(cluster);
    expect((await shop.get('lock'))?.value).toBe(round);
    await expect(shop.put('lock', 'stale', { ifMatch: head.etag ?? '' })).rejects.toMatchObject({ status: 412 });
    expect((await shop.put('lock', 'next')).head.version).toBeGreaterThan(head.version ?? Number.NaN);
  }

  const listed = (await meridian(cluster, 'backup', 'list', 'main', '--json')).match(/"clusterNumber":\d/g);
  expect(listed?.map((text) => text.at(-1)).join('')).toBe('111222333');
  const first = await meridian(
    cluster,
    ...'backup get main lock --namespace locks --key-file backup.key --cluster-number 1'.split(' '),
  );
  expect(first).toBe('"first"');
  expect(await meridian(cluster, 'status')).toMatch(/all stores were backed up .* ago to main/);
});
