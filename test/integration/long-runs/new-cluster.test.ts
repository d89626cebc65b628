// @module-tag release/operations

import { once } from 'node:events';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { MeridianProcess, runMeridian } from '../../support/meridian-process.ts';

it('goes from init to three secure regions with backups, checks them, and adds a node', async () => {
  const parent = mkdtempSync(join(tmpdir(), 'meridian-init-'));
  const [directory, backups] = [join(parent, 'shop'), join(parent, 'backups')];
  const [nodes, alerts] = [new Map<string, MeridianProcess>(), [] as string[]];
  const webhook = createServer((request, response) => {
    void text(request).then((body) => response.end(void alerts.push(body)));
  }).listen(0, '127.0.0.1');
  onTestFinished(async () => {
    webhook.close();
    await Promise.all([...nodes.values()].map((node) => node.kill()));
    rmSync(parent, { recursive: true, maxRetries: 5 });
  });
  await once(webhook, 'listening');
  mkdirSync(backups);
  const meridian = (...args: string[]) => runMeridian(args, { folder: directory });
  const start = (name: string) =>
    nodes.set(name, new MeridianProcess(['serve'], { folder: join(directory, 'nodes', name) }));
  const findings = async (...args: string[]) =>
    (await meridian('doctor', '--json', ...args)).stdout.map((line) => JSON.parse(line));
  const ofCluster = ({ check }: { check: string }) => !['disks', 'open files'].includes(check);
  const untilWell = () =>
    eventually(
      async () => {
        const found = (await findings()).filter(ofCluster);
        expect(found.filter(({ verdict }) => verdict !== 'ok').map(({ text }) => text)).toEqual([]);
        return found.some(({ check }) => check === 'survival');
      },
      { what: 'a cluster that is well', everyMs: 1_000, withinMs: 90_000 },
    );

  const port = String(await freeBasePort(4, 1_000, 3_000));
  const init = [
    ...['init', 'shop', '--base-port', port, '--backup', `file://${backups}`],
    ...['us', 'eu', 'ap'].flatMap((region) => ['--host', `${region}=127.0.0.1`]),
    ...['--alert-webhook', `http://127.0.0.1:${(webhook.address() as AddressInfo).port}/T0psecret`],
  ];
  expect((await runMeridian(init, { folder: parent })).code).toBe(0);
  const token = readFileSync(join(directory, 'admin.token'), 'utf8').trim();
  expect((await runMeridian(init, { folder: parent })).stderr.join()).toContain('nothing was written');
  const secrets = globSync('**/{*.key,*.token,*.secret,secret,cluster.yaml}', { cwd: directory });
  expect(secrets.length).toBeGreaterThan(12);
  expect(secrets.filter((file) => statSync(join(directory, file)).mode & 0o077)).toEqual([]);

  for (const name of ['us-1', 'eu-1', 'ap-1']) start(name);
  await untilWell();
  expect((await meridian('put', 'private-key', 'private-value', '--consistency', 'quorum')).code).toBe(0);
  expect((await findings('--test-alert', '--report', 'report.json')).at(-1)).toMatchObject({ verdict: 'ok' });
  expect(alerts.join()).toContain('MeridianTest');
  const report = readFileSync(join(directory, 'report.json'), 'utf8');
  for (const secret of [token, 'T0psecret', 'private-']) expect(report).not.toContain(secret);

  nodes.get('us-1')?.signal('SIGHUP');
  expect((await meridian('add-node', 'eu=127.0.0.1')).code).toBe(0);
  start('eu-2');
  await nodes.get('eu-2')?.waitFor('a first line', () => nodes.get('eu-2')?.events().length !== 0);
  const applied = await meridian('layout', 'apply', 'cluster.yaml', '--yes');
  expect(applied.code, applied.stderr.join('\n')).toBe(0);
  expect(applied.stdout.join('\n')).toContain('Only us-1, eu-1, ap-1 will vote');
  await untilWell();
  expect((await meridian('get', 'private-key', '--consistency', 'quorum')).stdout.join()).toContain('private-value');

  await meridian('token', 'create', 'cart', '--role', 'admin', '--expires', '2d');
  await nodes.get('ap-1')?.kill();
  const { code, stdout } = await meridian('doctor');
  expect(stdout.join('\n')).toMatch(/ap-1 was not checked.*the token cart expires in/s);
  expect(code).toBe(1);
});
