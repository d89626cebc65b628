// @module-tag ci

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { requireLinux } from '../../../../../test/support/requirements.ts';
import { runCommand } from '../command-line.testing.ts';
import { directoryWith } from '../fixtures.testing.ts';

/** Stand-ins for the programs that would leave the directory of the test. A unit runs while it has a file in `active`. */
const PROGRAMS = {
  scp: `shift; for last; do :; done; machine=$TOP/\${last%:}; mkdir -p "$machine"
while [ $# -gt 1 ]; do cp -rp "$1" "$machine"; shift; done
sed -i "s#/var/lib/meridian#$TOP/home#; s#/etc/systemd/system#$TOP/units#; s#/usr/local/bin#$TOP/bin#; s#-o meridian ##" "$machine"/*/install.sh`,
  ssh: 'cd "$TOP/$2" && sh -c "$3"',
  sudo: '"$@"',
  systemctl: `for unit; do :; done; node=\${unit#meridian-shop-}; node=\${node%.service}
case $1 in
  is-active) [ -e "$TOP/active/$node" ] ;;
  restart) echo "restart $node" >>"$TOP/log" ;;
  enable) [ -e "$TOP/active/$node" ] || [ "$node" = "$BROKEN" ] || { touch "$TOP/active/$node"; echo "start $node" >>"$TOP/log"; } ;;
esac`,
  meridian: '',
  journalctl: '',
  id: '',
  chown: '',
  sleep: '',
};

let top: string;
const run = (line: string) => runCommand(line.split(' '), { folder: top });
const commandsIn = ({ err }: { readonly err: string }) => err.split('\n').filter((line) => line.includes('scp '));

/** Runs a printed command, and returns the commands that systemd received meanwhile. */
function paste(command: string | undefined, broken = '') {
  writeFileSync(join(top, 'log'), '');
  const env = { PATH: `${top}/bin:/usr/bin:/bin`, TOP: top, BROKEN: broken };
  const { status, stderr } = spawnSync('/bin/sh', ['-c', String(command)], { cwd: top, env, encoding: 'utf8' });
  return { status, stderr, log: readFileSync(join(top, 'log'), 'utf8').trim().replaceAll('\n', ', ') };
}

let first: readonly string[];
beforeEach(async () => {
  requireLinux('install.sh');
  top = directoryWith();
  for (const name of ['bin', 'units', 'active']) mkdirSync(join(top, name));
  for (const [name, text] of Object.entries(PROGRAMS))
    writeFileSync(join(top, 'bin', name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  first = commandsIn(await run('init shop --host us=us.example --host eu=eu.example --nodes-per-host 3'));
});

describe('a machine with several nodes', () => {
  it('is installed and upgraded by one command, which leaves no copy of a secret', async () => {
    expect(first).toHaveLength(2);
    expect(paste(first[0])).toEqual({ status: 0, stderr: '', log: 'start us-1, start us-2, start us-3' });
    expect(readdirSync(join(top, 'us.example'))).toEqual([]);
    expect(readFileSync(join(top, 'home/shop/us-3/meridian.yaml'), 'utf8')).toContain('node: us-3');
    const upgrade = commandsIn(await run('render --folder shop'));
    expect(paste(upgrade[0]).log).toBe('restart us-1, restart us-2, restart us-3');
  });

  it('stops at a node that does not come up, and says how to continue', () => {
    const { status, stderr, log } = paste(first[0], 'us-2');
    expect([status, log]).toEqual([1, 'start us-1']);
    const next = /continue with: (.*)/.exec(stderr)?.[1];
    expect(paste(`cd us.example && ${next}`)).toMatchObject({ status: 0, log: 'start us-2, start us-3' });
  });

  it('changes no node unless all can be installed', async () => {
    paste(first[0]);
    rmSync(join(top, 'shop/nodes/us-3/node.key'));
    const [command = ''] = commandsIn(await run('render --folder shop'));
    const restarting = command.replace('./install-us.example.sh', '$& --restart');
    expect(paste(restarting)).toMatchObject({
      status: 1,
      log: '',
      stderr: expect.stringContaining('another node.key'),
    });
    const again = (words: string) => paste(`us.example/install-us.example.sh ${words}`);
    expect(again('--restart --replace-secrets --check')).toMatchObject({ status: 0, log: '' });
    expect(again('--restart eu-1')).toMatchObject({ status: 1, log: '', stderr: expect.stringContaining('no flag') });
    expect(again('--restart --replace-secrets').log).toBe('restart us-1, restart us-2, restart us-3');
    rmSync(join(top, 'us.example/us-2'), { recursive: true });
    expect(again('--restart')).toMatchObject({
      status: 1,
      log: '',
      stderr: expect.stringContaining('us-2 is missing'),
    });
  });

  it('gets the flags that a change needs', async () => {
    paste(first[0]);
    writeFileSync(join(top, 'shop/cluster.secret'), 'another secret of sixteen bytes');
    expect(paste(commandsIn(await run('render --folder shop'))[0]).log).toBe(
      'restart us-1, restart us-2, restart us-3',
    );
    expect(readFileSync(join(top, 'home/shop/us-3/cluster.secret'), 'utf8')).toBe('another secret of sixteen bytes');
  });

  it('gets only its new nodes from add-node, and a single node keeps its own script', async () => {
    const added = commandsIn(await run('add-node us/host-of-us-1=us.example ap=ap.example --folder shop'));
    expect(added.map((command) => paste(command).log)).toEqual(['start us-4', 'start ap-1']);
    expect(added[1]).toContain('sudo ap-1/install.sh');
  });

  it('loses its script when its nodes move', async () => {
    const file = join(top, 'shop/cluster.yaml');
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll('us.example', 'new.example'));
    writeFileSync(join(top, 'shop/nodes/install-mine.sh'), '#!/bin/sh\n');
    expect((await run('render --folder shop')).err).toContain('Deleted the install script nodes/install-us.example.sh');
    const exists = (host: string) => existsSync(join(top, `shop/nodes/install-${host}.sh`));
    expect(['us.example', 'new.example', 'mine'].map(exists)).toEqual([false, true, true]);
  });

  it('has a script that scp can copy if its address is IPv6', async () => {
    const [command] = commandsIn(await run('init six --host us=2001:db8::1 --nodes-per-host 2'));
    expect(command).toContain("scp -rp install-2001_db8__1.sh us-1 us-2 '[2001:db8::1]:'");
  });
});
