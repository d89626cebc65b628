import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { identityToRecipient } from 'age-encryption';
import { beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { readClusterFile } from '../../config/cluster-file.ts';
import { hashOfToken } from '../../config/token-file.ts';
import { runCommand } from '../command-line.testing.ts';
import { directoryWith } from '../fixtures.testing.ts';
import { estimateRegionCoordinates } from './region-places.ts';

let directory: string;
beforeEach(() => {
  directory = directoryWith({ aws: 'credentials' });
});

const run = (line: string) => runCommand(line.split(' '), { folder: directory });
const read = (name: string) => readFileSync(join(directory, name), 'utf8');
const cluster = () => readClusterFile(join(directory, 'cluster.yaml'));
const privateFilesIn = (path: string) =>
  readdirSync(join(directory, path)).filter((name) => (statSync(join(directory, path, name)).mode & 0o777) === 0o600);

describe('meridian init --host', () => {
  it('keeps secrets private and out of git, and gives a node only those that it needs', async () => {
    await run(
      'init --host us=us.example --backup s3://shop --backup-credentials aws --alert-webhook https://chat.example',
    );
    const shared = ['backup.credentials', 'cluster.secret', 'cluster.yaml'];
    const kept = ['admin.token', 'backup.key', 'ca.key'];
    expect(privateFilesIn('.')).toEqual(expect.arrayContaining([...shared, ...kept]));
    expect(privateFilesIn('nodes/us-1')).toEqual(expect.arrayContaining([...shared, 'node.key']));
    expect(readdirSync(join(directory, 'nodes/us-1')).filter((name) => kept.includes(name))).toEqual([]);
    expect(read('.gitignore').split('\n')).toEqual(
      expect.arrayContaining(['/*.key', '/*.credentials', '/nodes/', '/cluster.yaml']),
    );
    expect(read('nodes/us-1/install.sh')).toContain(
      'for file in cluster.secret backup.credentials ca.pem node.key; do',
    );
  });

  it('says that the nodes of one machine keep one copy', async () => {
    expect((await run('init --host us=us.example --nodes-per-host 2')).err).toContain('each key has one replica');
  });

  it('turns on access control, TLS between nodes and the encryption of backups', async () => {
    await run('init --host us=us.example --backup s3://shop --backup-endpoint https://s3.example');
    const publicKey = await identityToRecipient(read('backup.key').trim());
    expect(cluster()).toMatchObject({
      access: { mode: 'enforce', tokens: [{ sha256: hashOfToken(read('admin.token').trim()), roles: ['admin'] }] },
      backupTargets: [{ url: 's3://shop', endpoint: 'https://s3.example', credentials: 'aws', publicKey }],
    });
    const settings = { 'peer-tls': 'require', 'tls-ca-file': 'ca.pem', 'redis-listen': '0.0.0.0:11001' };
    expect(parse(read('nodes/us-1/meridian.yaml'))).toMatchObject(settings);
    expect(read('nodes/us-1/install.sh')).toContain('--endpoint https://localhost:8001');
    expect(statSync(join(directory, 'nodes/us-1/install.sh')).mode & 0o100).toBe(0o100);
  });

  it('keeps a node on loopback if its host is, and never replaces the secrets of a cluster', async () => {
    await run('init --host us=127.0.0.1');
    expect(read('nodes/us-1/meridian.yaml')).not.toContain('0.0.0.0');
    const secret = read('cluster.secret');
    expect([(await run('init --host us=127.0.0.1')).code, read('cluster.secret')]).toEqual([2, secret]);
  });

  it.each([
    ['--backup s3://shop', 'required by the other flags'],
    ['--host us=us.example eu=eu.example', 'each machine needs its own'],
    ['--host us=us.example --backup-credentials aws', 'required when --backup-endpoint or --backup-credentials is set'],
    ['--host us=us.example --nodes-per-host 65', 'from 1 to 64'],
    ['--host us=us.example --base-port 62001', 'from 1 to 62000'],
  ])('writes nothing for %s', async (flags, why) => {
    expect(await run(`init ${flags}`)).toMatchObject({ code: 2, err: expect.stringContaining(why) });
    expect(readdirSync(directory)).toEqual(['aws']);
  });

  it.each([
    ['us-west-2', -123],
    ['ap-south-1', 73],
    ['ap-southeast-1', 104],
    ['ap-southeast-2', 151],
    ['internal', 0],
  ])('puts %s at longitude %i', (name, longitude) => {
    expect(Math.round(estimateRegionCoordinates(name).longitude)).toBe(longitude);
  });
});

it.each([
  ['us/a=one.example --host us/b=two.example', 'a', false],
  ['us=one.example --host us=two.example --nodes-per-host 2', 'host-of-us-1', false],
  ['us=one.example --host us=two.example', 'host-of-us-3', true],
])('meridian add-node keeps a machine in one zone, or warns, after init --host %s', async (hosts, zone, warns) => {
  await run(`init --host ${hosts}`);
  const { err } = await run('add-node us=one.example --nodes-per-host 2');
  expect(cluster().regions[0]?.nodes.slice(-2)).toMatchObject([{ zone }, { zone }]);
  expect(err.includes('share a machine with us-1')).toBe(warns);
});

it('meridian add-node wants a zone beside zones, takes the next name and port, and keeps the former file', async () => {
  await run('init --host us/a=us.example --base-port 7001');
  const [before, ignored] = [read('cluster.yaml'), read('.gitignore')];
  expect(await run('add-node us=other.example')).toMatchObject({ code: 2, err: expect.stringContaining('have zones') });
  await run('add-node us/b=us.example');
  expect(cluster().regions).toMatchObject([
    {
      nodes: [{ joined: 1 }, { name: 'us-2', zone: 'b', http: 'us.example:7002', peer: 'us.example:8002', joined: 2 }],
    },
  ]);
  expect([read('cluster-1.yaml'), read('.gitignore')]).toEqual([before, ignored]);
  expect(privateFilesIn('.')).toEqual(expect.arrayContaining(['cluster-1.yaml', 'cluster.yaml']));
});

it('meridian render fixes the copy of a cluster file, but does not overwrite settings that it cannot read', async () => {
  await run('init --host us=us.example');
  writeFileSync(join(directory, 'nodes/us-1/cluster.yaml'), '[');
  expect((await run('render')).err).toMatch(/^Wrote into nodes\/us-1: cluster\.yaml\nNo machine has these files yet/);
  writeFileSync(join(directory, 'nodes/us-1/meridian.yaml'), '[');
  expect([(await run('render')).code, read('nodes/us-1/meridian.yaml')]).toEqual([2, '[']);
});

it('a node that was added by mistake leaves no trace in the cluster file, and its name is not used again', async () => {
  await run('init shop --host us=us.example');
  const before = read('shop/cluster.yaml');
  await run('add-node us=wrong.example --folder shop');
  writeFileSync(join(directory, 'shop/cluster.yaml'), before);
  expect((await run('render --folder shop')).err).toContain('has no node us-2');
  expect(read('shop/cluster.yaml')).toBe(before);
  const { out } = await run('add-node us=right.example --folder shop --json');
  expect(JSON.parse(out).nodes).toMatchObject([{ name: 'us-3' }]);
});
