import { describe, expect, it } from 'vitest';
import { onCluster, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';

const MINUTES_MS = 60_000;

/** Makes a write of us-1 while ap-1 is down, and then crashes us-1: only eu-1 has the write. */
async function leaveWithEuOnly(cluster: TestCluster, write: () => Promise<unknown>): Promise<void> {
  cluster.crash('ap-1');
  await write();
  await cluster.time.sleep(20_000);
  cluster.crash('us-1');
  await cluster.start('ap-1');
}

/** Counts the calls of comparisons from this moment on. */
function countComparisons(cluster: TestCluster): () => number {
  let count = 0;
  cluster.passes = (_from, _to, message) => {
    if (message.kind === 'request' && message.requestId === 'compare') count += 1;
    return true;
  };
  return () => count;
}

describe('what only one region has of a region that stays down', () => {
  it('reaches the others: records', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await leaveWithEuOnly(cluster, () => cluster.put('us-1', 'key', 'value'));
      await cluster.time.sleep(10_000);
      expect(await cluster.get('ap-1', 'key')).toEqual([]);
      await cluster.time.sleep(2 * MINUTES_MS);
      expect(await cluster.get('ap-1', 'key')).toEqual(['value']);
    }),
  );

  it('reaches the others: chosen values of registers', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'old');
      await cluster.settle();
      await leaveWithEuOnly(cluster, () => clients.put('us-1', 'key', 'new'));
      await cluster.time.sleep(2 * MINUTES_MS);
      expect(await clients.relaxed('ap-1', 'key')).toBe('new');
    }),
  );

  it('reaches the others: a write at level quorum that was never streamed', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = (from, to, message) =>
        !(from === 'us-1' && (message.kind === 'replicationBatch' || to === 'ap-1'));
      await cluster.put('us-1', 'key', 'value', { level: 'quorum' });
      cluster.crash('us-1');
      await cluster.time.sleep(2 * MINUTES_MS);
      expect(await cluster.get('ap-1', 'key')).toEqual(['value']);
    }));

  it('is compared once for each time that the region is down', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const scans = countComparisons(cluster);
      await leaveWithEuOnly(cluster, () => cluster.put('us-1', 'key', 'value'));
      await cluster.time.sleep(2 * MINUTES_MS);
      const first = scans();
      expect(first).toBeGreaterThan(0);
      await cluster.time.sleep(5 * MINUTES_MS);
      expect(scans()).toBe(first);
    }),
  );

  it('is not compared again and again while one region can still reach it', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const scans = countComparisons(cluster);
      cluster.split('us-1', 'ap-1');
      for (let at = 0; at < 60; at++) {
        await cluster.put('ap-1', 'key', `value ${at}`);
        await cluster.time.sleep(5_000);
      }
      expect(scans()).toBeLessThan(10);
    }),
  );
});
