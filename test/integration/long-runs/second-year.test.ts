// @module-tag release/recovery

import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { newNodeCertificate } from '@meridian/server/cli/setup/authority';
import { expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../../released/program.ts';
import { NEWEST } from '../../released/releases.ts';
import { eventually } from '../../support/eventually.ts';
import { filesWith } from '../../support/files-below.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { runMeridian } from '../../support/meridian-process.ts';
import { Machine } from './machines.testing.ts';

const TODAY = join(import.meta.dirname, '../../../bin/meridian');
const NODES = ['us-1', 'eu-1', 'ap-1'];
const SECRET = 'Qz7-only-in-the-deleted-value-3Xk';

it('takes a released cluster through an upgrade, a renewal, a leak, a dead machine, an erasure and a total loss', async () => {
  const top = mkdtempSync(join(tmpdir(), 'meridian-years-'));
  const [directory, released] = [join(top, 'shop'), await releasedProgram(NEWEST)];
  const machines = new Map<string, Machine>();
  onTestFinished(() => {
    for (const machine of machines.values()) machine.kill();
    rmSync(top, { recursive: true, maxRetries: 10 });
  });
  let bought = 0;
  const newMachine = (node: string, executable = TODAY) => {
    machines.get(node)?.kill();
    machines.set(node, new Machine(join(top, `machine-${++bought}`), executable));
  };
  const read = (name: string) => readFileSync(join(directory, name), 'utf8');
  const meridian = async (...args: string[]) => {
    const { code, stdout, stderr } = await runMeridian(args, { folder: directory });
    return { code, text: [...stdout, ...stderr].join('\n') };
  };
  const done = async (work: Promise<{ code: number | null; text: string } | undefined> | undefined) => {
    const { code, text = '' } = (await work) ?? {};
    expect(code, text).toBe(0);
    return text;
  };
  const install = (node: string, ...flags: string[]) =>
    machines.get(node)?.install(join(directory, 'nodes', node), `meridian-shop-${node}.service`, ...flags);
  const installAll = (...flags: string[]) => Promise.all(NODES.map((node) => done(install(node, ...flags))));
  const untilWell = () =>
    eventually(() => done(meridian('doctor')), { what: 'a cluster that is well', withinMs: 90_000 });
  const expectCart = async () =>
    expect(await done(meridian('get', 'cart', '--consistency', 'quorum'))).toContain('tea');

  const port = await freeBasePort(4, 1_000, 3_000);
  mkdirSync(join(top, 'backups'));
  const hosts = ['us', 'eu', 'ap'].flatMap((region) => ['--host', `${region}=127.0.0.1`]);
  const init = ['init', 'shop', '--base-port', String(port), '--backup', `file://${top}/backups`, ...hosts];
  expect((await runMeridian(init, { folder: top, executable: released })).code).toBe(0);
  for (const node of NODES) newMachine(node, released);
  await installAll();
  await eventually(() => done(meridian('put', 'cart', 'tea', '--consistency', 'quorum')), { what: 'a first write' });

  // The upgrade.
  await done(meridian('render'));
  for (const node of NODES) {
    machines.get(node)?.installMeridian(TODAY);
    await done(install(node, '--restart'));
  }
  await eventually(() => done(meridian('upgrade', 'finish')), { what: 'the end of the upgrade' });
  expect(await untilWell()).toContain('all nodes agree with the configuration in this directory');

  // A slip in the cluster file.
  const sound = read('cluster.yaml');
  writeFileSync(join(directory, 'cluster.yaml'), `${sound}alert: {}\n`);
  expect(await meridian('doctor')).toMatchObject({ code: 1, text: expect.stringMatching(/files .*cluster\.yaml/) });
  writeFileSync(join(directory, 'cluster.yaml'), sound);

  // A certificate that ends soon.
  const authority = { certificate: read('ca.pem'), key: read('ca.key') };
  const old = await newNodeCertificate(authority, 'eu-1', ['127.0.0.1', 'localhost'], 5, read('nodes/eu-1/node.key'));
  writeFileSync(join(directory, 'nodes/eu-1/node.pem'), old.certificate);
  await done(install('eu-1'));
  await eventually(async () => (await meridian('doctor')).text.includes('eu-1 expires in 4 days'), {
    what: 'a warning',
  });
  expect(await done(meridian('render'))).toContain('Wrote into nodes/eu-1: node.pem\n');
  expect(await done(install('eu-1'))).toContain('not restarted');
  await untilWell();

  // The secret has leaked.
  rmSync(join(directory, 'cluster.secret'));
  await done(meridian('secret', 'cluster.secret'));
  expect(await meridian('doctor')).toMatchObject({
    code: 1,
    text: expect.stringContaining('the cluster secret in use at'),
  });
  await done(meridian('render'));
  expect(await install('us-1')).toMatchObject({ code: 1, text: expect.stringContaining('another cluster.secret') });
  await installAll('--replace-secrets', '--restart');
  await untilWell();

  // The machine to which commands go dies. Its successor has another address, where a program holds a port at first.
  newMachine('us-1');
  expect((await meridian('doctor')).text).toContain('us-1 was not checked');
  const moved = read('cluster.yaml')
    .replace(`:${port},`, `:${port + 3},`)
    .replace(`:${port + 1_000},`, `:${port + 1_003},`);
  writeFileSync(join(directory, 'cluster.yaml'), moved);
  await done(meridian('render'));
  const squatter = createServer().listen(port + 1_003, '127.0.0.1');
  await once(squatter, 'listening');
  const rejected = await install('us-1');
  squatter.close();
  expect(rejected).toMatchObject({ code: 1, text: expect.stringContaining('another process uses it') });
  for (const node of NODES) await done(install(node, '--restart'));
  await untilWell();
  await expectCart();

  // A customer wants to be forgotten.
  const filesWithSecret = () =>
    [...machines.values()].flatMap((machine) => filesWith(SECRET, join(machine.directory, 'home')));
  await done(meridian('put', 'customer', SECRET, '--consistency', 'quorum'));
  await done(meridian('delete', 'customer'));
  expect(filesWithSecret()).not.toEqual([]);
  expect(await done(meridian('erase', '--yes'))).toMatch(/ap-1 +erased.*backups/s);
  expect(filesWithSecret()).toEqual([]);

  // Everything is lost.
  await done(meridian('backup', 'create', 'main'));
  for (const node of NODES) newMachine(node);
  expect(await meridian('doctor')).toMatchObject({ code: 5, text: expect.stringMatching(/us-1.*eu-1.*ap-1/) });
  rmSync(join(directory, 'cluster.secret'));
  await done(meridian('secret', 'cluster.secret'));
  await done(meridian('render'));
  await installAll();
  await done(meridian('backup', 'restore', 'main', '--all', '--access', '--key-file', 'backup.key', '--yes'));
  await expectCart();
});
