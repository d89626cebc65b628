// @module-tag ci

import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { systemdUnitText } from '@meridian/server/cli/setup/install-script';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import type { MeridianProcess } from '../support/meridian-process.ts';
import { requireLinux } from '../support/requirements.ts';

const INIT = fileURLToPath(new URL('../../deploy/init', import.meta.url));

let cluster: Cluster;
beforeEach(async () => {
  requireLinux('/proc, which lists the signals that a process handles');
  cluster = await newCluster({ 'us-east': ['us-1'] });
});
afterEach(() => cluster?.remove());

/** Both the init and a node set this handler after those for the stop signals. */
function untilItHandlesSignals({ pid }: MeridianProcess): Promise<unknown> {
  const handlesHangUp = async () => /^SigCgt:.*[13579bdf]$/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  return eventually(handlesHangUp, { what: 'a handler for SIGHUP', everyMs: 1 });
}

/** Reloads again and again, until the node has started and says that it reloads. */
async function reloadThroughStart(node: MeridianProcess, reload: () => void): Promise<void> {
  while (!node.end && !node.events().some(({ msg }) => String(msg).startsWith('reloading the certificates'))) {
    reload();
    await sleep(20);
  }
  expect(await node.stop()).toEqual({ code: 0, signal: null });
  expect(node.events('stopped')).toHaveLength(1);
}

describe('a node that starts', () => {
  it('ends at a stop signal without opening its store, while it loads its code', async () => {
    const node = cluster.spawn('us-1');
    await untilItHandlesSignals(node);
    expect(await node.stop()).toEqual({ code: 0, signal: null });
    expect([node.stdout, node.stderr]).toEqual([[], []]);
  });

  it('survives the reload command of its systemd unit at any moment', async () => {
    const unit = systemdUnitText({ cluster: 'shop', node: 'us-1', endpoint: '', files: [], secrets: [], backups: [] });
    const command = /^ExecReload=(.*)$/m.exec(unit)?.[1] ?? '';
    const node = cluster.spawn('us-1');
    await reloadThroughStart(node, () => execFileSync('sh', ['-c', command], { env: { MAINPID: String(node.pid) } }));
  });
});

describe("the image's init", () => {
  it('passes on the input and the exit code', () => {
    const ran = spawnSync(INIT, ['sh', '-c', 'cat; exit 7'], { input: 'a value', encoding: 'utf8' });
    expect(ran).toMatchObject({ status: 7, stdout: 'a value', stderr: '' });
  });

  it.each([0, 5, 30, 150, 600])('ends its node at a stop signal after %i ms', async (afterMs) => {
    const node = cluster.spawn('us-1', { under: [INIT] });
    await untilItHandlesSignals(node);
    await sleep(afterMs);
    // Before Node runs a script, the signal itself ends it.
    expect(await node.stop()).toEqual({ code: expect.toBeOneOf([0, 143]), signal: null });
  });

  it('passes SIGHUP on only when that cannot kill its node', async () => {
    const node = cluster.spawn('us-1', { under: [INIT] });
    await untilItHandlesSignals(node);
    await reloadThroughStart(node, () => node.signal('SIGHUP'));
  });
});
