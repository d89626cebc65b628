import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { NodeProcesses } from './node-processes.ts';

const NO_NODES = { regions: [], nodesPerRegion: 1, hasZones: false, rttMs: 0, adminToken: undefined };
const NO_PROCESS = 2 ** 30;

it('removes its own directory and those that dead processes of this host have left, and no others', async () => {
  const root = mkdtempSync(join(tmpdir(), 'meridian-folders-'));
  vi.stubEnv('TMPDIR', root);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(root, { recursive: true });
  });
  const running = new NodeProcesses(NO_NODES, []);
  const [own = ''] = readdirSync(root);
  const left = own.replace(/\d+(?=-\w+$)/, String(NO_PROCESS));
  const others = [`${left}-copy`, left.replace('-test-', '-test-elsewhere')];
  for (const name of [left, ...others]) mkdirSync(join(root, name));

  await new NodeProcesses(NO_NODES, []).stop();
  expect(readdirSync(root).sort()).toEqual([own, ...others].sort());
  expect(statSync(join(root, own, 'secret')).mode & 0o077).toBe(0);
  await running.stop();
});
