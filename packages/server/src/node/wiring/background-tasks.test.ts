import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { codeOf, onCluster, type TestCluster } from '../cluster.testing.ts';

const PAGE = new URL('../../../../../docs/operations/monitoring.md', import.meta.url);

const jobsOf = (cluster: TestCluster, node = 'us-1') => cluster.node(node).metrics().jobs();
const lagging = (cluster: TestCluster, node?: string) => jobsOf(cluster, node).filter(({ lagMs }) => lagMs > 5_000);

function withBackup({ simulated }: TestCluster): void {
  simulated.backupSchedules = [{ name: 'main', everyMs: 2_000, keepMs: 3_600_000 }];
}

it('a node runs the jobs that the manual lists', () =>
  onCluster(
    { us: 1 },
    async (cluster) => {
      const sections = readFileSync(PAGE, 'utf8').split(/^## /m);
      const section = sections.find((text) => text.startsWith('Background jobs\n')) ?? '';
      const listed = [...section.matchAll(/^\| `(.+?)` \|/gm)].map(([, name]) => name);
      expect(jobsOf(cluster).map(({ name }) => name.replace(':main', ':TARGET'))).toEqual(listed.sort());
    },
    withBackup,
  ));

it('no job lags in a healthy cluster, not even one that another node of the store does', () =>
  onCluster(
    { us: { sharing: 2 }, eu: 1 },
    async (cluster) => {
      await cluster.put('us-1', 'key', 'value');
      await cluster.time.sleep(20_000);
      expect(['us-1', 'us-2', 'eu-1'].flatMap((node) => lagging(cluster, node))).toEqual([]);
    },
    withBackup,
  ));

it('a job is behind while the disk stays full, and no longer', () =>
  onCluster({ us: 1 }, async (cluster) => {
    cluster.disk('us-1').isFull = true;
    expect(await codeOf(cluster.put('us-1', 'key', 'value'))).toBe('STORE_FULL');
    await cluster.time.sleep(310_000);
    expect(lagging(cluster)).toMatchObject([{ name: 'write-probe', isBehind: true }]);
    cluster.disk('us-1').isFull = false;
    await cluster.settle();
    expect(lagging(cluster)).toEqual([]);
  }));
