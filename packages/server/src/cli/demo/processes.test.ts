import { afterEach, describe, expect, it, vi } from 'vitest';
import type { ClusterNode } from '../../config/cluster-file.ts';
import { stub } from '../../node/store/context.testing.ts';
import type { Dependencies } from '../dependencies.ts';
import { directoryWith } from '../fixtures.testing.ts';
import { NO_SECURITY } from './demo-security.ts';
import { DemoProcesses, type NodeFlags } from './processes.ts';
import { RegionDatabase } from './region-database.ts';
import type { DemoSettings } from './settings.ts';

afterEach(() => void vi.restoreAllMocks());

function start(...stores: string[]) {
  const printed: string[] = [];
  const stdout = stub<Dependencies['stdout']>({ write: (text: string) => printed.push(text) > 0 });
  const settings = stub<DemoSettings>({ dataDir: directoryWith() });
  const processes = new DemoProcesses(settings, NO_SECURITY, stub<NodeFlags>({}), {
    ...stub<Dependencies>({ env: {} }),
    stdout,
    stderr: stdout,
  });
  const nodes = stores.map((store, at) => stub<ClusterNode>({ name: `us-${at}`, storeName: `us-${at}`, store }));
  return processes.startDatabases(nodes).then(() => printed);
}

describe('the databases of a demo', () => {
  it.each([
    [['./us'], []],
    [['postgres://a:1'], ['starting 1 PostgreSQL server\n']],
    [['postgres://a:1', 'postgres://a:2'], ['starting 2 PostgreSQL servers\n']],
  ])('are announced for the stores %j', async (stores, lines) => {
    vi.spyOn(RegionDatabase.prototype, 'start').mockResolvedValue();
    expect(await start(...stores)).toEqual(lines);
  });

  it('end the start if one of them fails', async () => {
    vi.spyOn(RegionDatabase.prototype, 'start').mockResolvedValueOnce().mockRejectedValue(new Error('no space'));
    await expect(start('postgres://a:1', 'postgres://a:2')).rejects.toThrow('no space');
  });
});
