// @module-tag release/containers

// Boots a machine with `systemd-nspawn`, and there runs `install.sh` and the unit that `meridian init` writes.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { ROOT } from '../support/installed-packages.ts';
import { Section } from '../support/manual.ts';
import { isolated, Running } from './isolated.ts';
import { filesOf } from './stand-ins.ts';

const UNIT = 'meridian-shop-us-1';
const STORE = '/var/lib/meridian/shop/us-1/data/us-1';
let machine: Awaited<ReturnType<typeof isolated>> | undefined;
let systemd: string | undefined;

/** Runs a script as root on the machine, in the directory of the cluster. */
function run(script: string): Promise<string> {
  const shell = ['bash', '-ec', `mkdir -p /root/shop; cd /root/shop; ${script}`];
  const env = { PATH: '/usr/local/bin:/usr/sbin:/usr/bin', HOME: '/root' };
  return new Running(['nsenter', '--all', `--target=${systemd}`, ...shell], env).output();
}
const show = (property: string) => run(`systemctl show --value --property ${property} ${UNIT}`);
const untilServing = () => eventually(async () => (await run('meridian get cart')).includes('tea'), { what: 'a read' });

function systemdBelow(pid: string): string | undefined {
  if (readFileSync(`/proc/${pid}/comm`, 'utf8') === 'systemd\n') return pid;
  return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g)?.map(systemdBelow).find(Boolean);
}

beforeAll(async () => {
  const files = [`--directory=${filesOf('systemd')}`, '--volatile=overlay', `--bind-ro=${ROOT}:/opt/meridian`];
  machine = await isolated(
    ['systemd-nspawn', '--boot', '--machine=us', '--register=no', '--keep-unit', '--console=pipe', ...files],
    async (pid) => {
      systemd = systemdBelow(String(pid));
      return systemd !== undefined && (await run('systemctl is-active multi-user.target')) === 'active';
    },
  );
  await run('meridian init --host us=127.0.0.1 --backup file:///srv/backups/shop');
  expect(await run('nodes/us-1/install.sh')).toContain('Installed. The node runs.');
  await eventually(() => run('meridian put cart tea'), { what: 'a write' });
});
afterAll(() => machine?.stop());

it('runs the node as its own user, from each boot on', async () => {
  expect(await run(`ps -o user= -p ${await show('MainPID')}`)).toBe('meridian');
  expect(await show('UnitFileState')).toBe('enabled');
});

it('backs up into a directory that did not exist', async () => {
  await run('meridian backup create main');
  expect(await run('meridian backup get main cart --key-file backup.key')).toContain('tea');
});

it('does what the manual says', async () => {
  const before = await show('MainPID');
  expect(await run(new Section('operations/production.md', 'systemd').commands().join('\n'))).toContain('us-1');
  await untilServing();
  expect(await show('MainPID')).not.toBe(before);
});

it('reloads the certificates, and goes on', async () => {
  const before = await show('MainPID');
  await run(`systemctl reload ${UNIT}`);
  await expect.poll(() => run(`journalctl _PID=${before}`), { interval: 500 }).toContain('reloading the certificates');
  await untilServing();
  expect(await show('MainPID')).toBe(before);
});

it.each([0, 0.05, 0.3])('survives a reload %s s after its start', async (seconds) => {
  await run(`systemctl restart ${UNIT}; sleep ${seconds}; systemctl reload ${UNIT}`);
  await untilServing();
  expect(await show('NRestarts')).toBe('0');
});

it('starts again after it was killed', async () => {
  const before = await show('MainPID');
  await run(`systemctl kill --signal KILL ${UNIT}`);
  await untilServing();
  expect(await show('MainPID')).not.toBe(before);
});

it('stops gracefully, and keeps its data when it is installed again', async () => {
  await run(`systemctl stop ${UNIT}`);
  expect([await show('Result'), await show('ExecMainStatus')]).toEqual(['success', '0']);
  await run('nodes/us-1/install.sh');
  await untilServing();
});

it('stops while it starts, without being killed', async () => {
  await run(`systemctl restart ${UNIT}; systemctl stop ${UNIT}`);
  expect(await show('Result')).toBe('success');
});

it('starts again on a volume that is mounted late, with its data', async () => {
  await run(`systemctl stop ${UNIT}; mv ${STORE} /srv/volume; systemctl start ${UNIT}`);
  await eventually(() => run('meridian put visit early'), { what: 'a write to the empty store' });
  const before = await show('MainPID');
  await run(`mount --bind /srv/volume ${STORE}`);
  await untilServing();
  expect(await run(`journalctl _PID=${before}`)).toContain('directory was replaced or deleted');
  expect(await show('NRestarts')).toBe('1');
  await run(`systemctl stop ${UNIT}; umount ${STORE}`);
});

it('mounts a volume of /etc/fstab before it starts', async () => {
  await run(`echo '/srv/volume ${STORE} none bind,nofail' >> /etc/fstab; systemctl daemon-reload`);
  await run(`systemctl start ${UNIT}; mountpoint ${STORE}`);
  await untilServing();
  expect(await show('NRestarts')).toBe('0');
});

it('starts again with an empty store if the files of its volume are deleted', async () => {
  await run(`rm -rf ${STORE}/*`);
  await expect.poll(() => show('NRestarts'), { interval: 500 }).toBe('1');
  await eventually(() => run('meridian put cart green-tea'), { what: 'a write' });
  await run(`systemctl kill --signal KILL ${UNIT}`);
  await untilServing();
});
