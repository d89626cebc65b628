// @module-tag ci

// Real nodes in three regions, with PostgreSQL, a Redis cache that two regions share, and three backup targets. The
// simulator (`KIND=residency`) searches the messages between nodes, which are encrypted here.

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { zstdDecompressSync } from 'node:zlib';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { filesBelow } from '../support/files-below.ts';
import { runMeridian } from '../support/meridian-process.ts';
import { PostgresServer } from '../support/postgres/postgres.ts';
import { RedisServerProcess } from '../support/redis/redis.ts';

const MARK = 'q7zMARKx9';
const ZSTD_MAGIC = Buffer.from([0x28, 0xb5, 0x2f, 0xfd]);
const TARGETS = { unknown: undefined, eu: 'eu', us: 'us' };

let cluster: Cluster;
let postgres: PostgresServer;
let redis: RedisServerProcess;
let usDatabase: string;

beforeAll(async () => {
  [postgres, redis] = await Promise.all([PostgresServer.start(), RedisServerProcess.start()]);
  usDatabase = await postgres.newDatabase();
  const cache = `${redis.url}?timeout=1s`;
  cluster = await newCluster({
    eu: [{ name: 'eu-1', store: postgres.url(await postgres.newDatabase()), cache }],
    us: [{ name: 'us-1', store: postgres.url(usDatabase), cache }],
    ap: ['ap-1'],
  });
  const targets = Object.entries(TARGETS).map(([name, region]) => ({ name, region, url: urlOf(name), every: '1s' }));
  await writeFile(
    cluster.file,
    JSON.stringify({ ...JSON.parse(await readFile(cluster.file, 'utf8')), backup: { targets } }),
  );
  await cluster.startAll();
});
afterAll(() => Promise.all([cluster?.remove(), postgres?.remove(), redis?.stop()]));

const urlOf = (name: string) => pathToFileURL(join(cluster.directory, `backup-${name}`)).href;

function at(node: string, line: string, of = cluster) {
  return runCommand([...line.split(' '), '--endpoint', of.url(node)], { folder: cluster.directory });
}

async function must(node: string, line: string, of = cluster) {
  const result = await at(node, line, of);
  expect(result.code, result.err).toBe(0);
  return result;
}

function backupHas(name: string, text: string): boolean {
  const files = filesBelow(join(cluster.directory, `backup-${name}`)).values();
  return files.some((file) =>
    (file.subarray(0, 4).equals(ZSTD_MAGIC) ? zstdDecompressSync(file) : file).includes(text),
  );
}

/** The places outside `eu` that have this text. */
async function placesWith(text: string): Promise<readonly string[]> {
  const rows = await postgres.query('SELECT * FROM meridian.records', usDatabase);
  const contents: Record<string, readonly (Buffer | string)[]> = {
    database: rows.flatMap(Object.values).map((cell) => (Buffer.isBuffer(cell) ? cell : String(cell))),
    cache: ((await redis.command('KEYS', '*')) as unknown[]).map(String),
    disk: [...filesBelow(cluster.storeDirectory('ap-1')).values()],
    log: ['us-1', 'ap-1'].flatMap((node) => [...cluster.process(node).stdout, ...cluster.process(node).stderr]),
  };
  const places = Object.keys(contents).filter((place) => contents[place]?.some((content) => content.includes(text)));
  for (const name of ['unknown', 'us']) if (backupHas(name, text)) places.push(`backup ${name}`);
  return places;
}

const untilMoved = () =>
  expect.poll(async () => (await cluster.client('eu-1').layout()).phase, { timeout: 60_000 }).toBe('stable');

it('keeps marked keys and values at home, through an outage, backups and a restore', async () => {
  await cluster.client('eu-1').put('free-key', 'free-value');
  for (const mode of ['eventual', 'strong']) {
    await must('us-1', `namespace create ${mode} --mode ${mode} --residency eu`);
    expect(await cluster.client('ap-1').namespace(mode)).toMatchObject({ placement: { eu: 1 }, residency: ['eu'] });
    for (const node of cluster.nodes) {
      const client = cluster.client(node, { namespace: mode });
      await client.put(`${MARK}/${node}`, MARK);
      expect((await client.get(`${MARK}/${node}`))?.value).toBe(MARK);
    }
  }
  await cluster.process('eu-1').kill();
  await expect(cluster.client('us-1', { namespace: 'eventual', timeoutMs: 300 }).put(MARK, MARK)).rejects.toThrow();
  await cluster.start('eu-1');
  await cluster.waitUntilConnected();
  await cluster.client('eu-1').get('free-key');
  expect((await must('us-1', 'backup create us')).out).toContain(
    'Left out, because of where the target is: eventual, strong',
  );
  for (const target of ['unknown', 'eu']) await must('us-1', `backup create ${target}`);
  await must('eu-1', 'backup restore eu --namespace strong --yes');
  await must('eu-1', 'backup restore eu --namespace eventual --as copy --yes');
  expect(await cluster.client('us-1').namespace('copy')).toMatchObject({ residency: ['eu'] });
  await must('eu-1', 'backup create us');

  expect(await placesWith('free-key')).toEqual(['database', 'cache', 'disk', 'backup unknown', 'backup us']);
  expect(await placesWith(MARK)).toEqual([]);
  expect(backupHas('eu', MARK)).toBe(true);
});

it.each([
  ['eu-1', 'namespace create eventual --update --placement all', 'cannot have replicas in all regions'],
  ['eu-1', 'namespace create eventual --update --placement eu=1,us=1', 'cannot have replicas in us'],
  ['eu-1', 'namespace create default --update --residency eu', 'cannot have replicas in all regions'],
  ['eu-1', 'namespace create tokyo --residency ap', 'it would have no backup'],
  ['eu-1', 'namespace create typo --residency europe', 'There is no region "europe"'],
  ['us-1', 'export --namespace eventual', 'this node is in us'],
  ['us-1', 'delete --prefix q --save undo.ndjson --yes --namespace eventual', 'this node is in us'],
  ['us-1', 'backup restore eu --namespace eventual --yes', 'this node is in us'],
  ['eu-1', 'backup restore eu --namespace eventual --placement us=1 --yes', 'does not allow the placement us=1'],
  ['eu-1', 'backup restore eu --namespace eventual --no-residency --yes', 'cannot loosen'],
  ['eu-1', 'backup restore unknown --namespace eventual --yes', 'has no region, so it does not receive eventual'],
  ['eu-1', 'backup create us --region eu', 'gives the target us the region us'],
])('%s rejects "%s"', async (node, line, reason) => {
  const { code, err } = await at(node, line);
  expect([code, err]).toEqual([expect.toSatisfy((exitCode) => exitCode !== 0), expect.stringContaining(reason)]);
});

it('rejects another region for the location of a target, however it is spelled', async () => {
  for (const url of [`${urlOf('us')}/`, `${urlOf('unknown')}/below`])
    expect((await at('eu-1', `backup create ${url} --region eu`)).err).toContain('belongs to the target');
});

it('exports at home, drills anywhere, and advises no other region', async () => {
  expect((await must('eu-1', 'export --namespace eventual')).out).toContain(MARK);
  expect(await runMeridian(['backup', 'drill', 'eu'], { folder: cluster.directory })).toMatchObject({ code: 0 });
  const { out } = await at('eu-1', 'doctor');
  expect(out).toContain('Its residency allows only eu.');
  expect(out).not.toContain('Place the namespace in three regions');
});

it('restores into a cluster elsewhere only with another residency, and backs that up by hand', async () => {
  const other = await newCluster({ us: ['us-1'] });
  onTestFinished(() => other.remove());
  await other.startAll();
  const restore = `backup restore ${urlOf('eu')} --all --yes`;
  expect((await at('us-1', restore, other)).err).toContain('this cluster has no such region');
  await must('us-1', `${restore} --residency us`, other);
  const residencies = (await other.client('us-1').namespaces()).map(({ name, residency }) => [name, residency]);
  expect(Object.fromEntries(residencies)).toEqual({
    copy: ['us'],
    default: undefined,
    eventual: ['us'],
    strong: ['us'],
  });

  const create = `backup create ${urlOf('manual')}`;
  expect(await at('us-1', create, other)).toMatchObject({
    code: 1,
    err: expect.stringContaining('No known target holds'),
  });
  expect(backupHas('manual', MARK)).toBe(false);
  await must('us-1', `${create} --region us`, other);
  expect(backupHas('manual', MARK)).toBe(true);
});

it('moves an existing namespace home, and names the backups that keep its older data', async () => {
  await must('eu-1', 'namespace create late');
  await cluster.client('us-1', { namespace: 'late' }).put('older-key', 1);
  await must('eu-1', 'backup create us');
  await must('eu-1', 'backup restore us --namespace late --yes');
  const { err } = await must('eu-1', 'namespace create late --update --residency eu --placement eu=1');
  expect(err).toContain('The backup us no longer receives late');
  expect(err).toContain('--purge --id late.1');
  await untilMoved();
  await must('eu-1', 'backup create us');
  await sleep(2_500);
  const pruned = await runCommand(['backup', 'prune', 'us', '--keep', '1s', '--yes'], { folder: cluster.directory });
  expect(pruned.code, pruned.err).toBe(0);
  expect(backupHas('us', 'older-key')).toBe(false);
}, 90_000);
