import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';

/** What an application has to wait for a node that has stopped: until it counts as away, and for the ping that notices it. */
const SOON_MS = 2_600;
const LONG_TIMEOUT = { timeoutMs: 30_000 };
const WEST = { placement: { us: 1, eu: 1 } };

/** Pauses a node, as SIGSTOP does. Returns what wakes it. */
function freeze(cluster: TestCluster, node: string): () => void {
  const { clock } = cluster.member(node).process ?? {};
  clock?.pause();
  return () => clock?.resume();
}

async function timeOf(cluster: TestCluster, work: Promise<unknown>): Promise<readonly [string, number]> {
  const startedAtMs = cluster.time.nowMs;
  const code = await codeOf(work);
  return [code, cluster.time.nowMs - startedAtMs];
}

describe('a write while a node is frozen', () => {
  it('does not wait for it until its time is over, and is not applied when it wakes', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('ap-1').service.namespaces.put('west', WEST, optionsOf());
      await cluster.settle();
      const put = (value: string) => cluster.put('ap-1', 'key', value, { in: 'west', ...LONG_TIMEOUT });
      const { region } = await put('first');
      const wake = freeze(cluster, `${region}-1`);
      const [code, tookMs] = await timeOf(cluster, put('given up'));
      expect(code).toBe('OUTCOME_UNKNOWN');
      expect(tookMs).toBeLessThan(SOON_MS);
      expect((await put('newer')).region).not.toBe(region);
      await cluster.time.sleep(10_000);
      wake();
      await cluster.settle();
      for (const node of ['us-1', 'eu-1']) expect(await cluster.get(node, 'key', { in: 'west' })).toEqual(['newer']);
      expect((await put('last')).region).toBe(region);
    }));

  it('goes to another replica as soon as a ping is missing', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('ap-1').service.namespaces.put('west', WEST, optionsOf());
      await cluster.settle();
      const put = () => cluster.put('ap-1', 'key', 'value', { in: 'west', ...LONG_TIMEOUT });
      const { region } = await put();
      freeze(cluster, `${region}-1`);
      await cluster.time.sleep(1_100);
      const [code, tookMs] = await timeOf(cluster, put());
      expect(code).toBe('no error');
      expect(tookMs).toBeLessThan(500);
    }));

  it('uses another node of its store', () =>
    onCluster({ us: 1, eu: { sharing: 2 } }, async (cluster) => {
      const put = () => cluster.put('us-1', 'key', 'value', { level: 'quorum', ...LONG_TIMEOUT });
      const { head } = await put();
      const used = head.receipt.hops[0]?.node as string;
      freeze(cluster, used);
      const [code, tookMs] = await timeOf(cluster, put());
      expect(code).toBe('no error');
      expect(tookMs).toBeLessThan(SOON_MS);
      expect((await put()).head.receipt.hops[0]?.node).not.toBe(used);
    }));

  it('is not applied later in a strong namespace either', () =>
    onStrongCluster({ ...THREE_REGIONS, sa: 1 }, { placement: { us: 1, eu: 1, ap: 1 } }, async (clients, cluster) => {
      const { region } = await clients.put('sa-1', 'key', 'first');
      const wake = freeze(cluster, `${region}-1`);
      const [code, tookMs] = await timeOf(cluster, clients.put('sa-1', 'key', 'given up', undefined, LONG_TIMEOUT));
      expect(code).toBe('OUTCOME_UNKNOWN');
      expect(tookMs).toBeLessThan(SOON_MS);
      await clients.put('sa-1', 'key', 'newer');
      await cluster.time.sleep(10_000);
      wake();
      await cluster.settle();
      expect(await clients.get('sa-1', 'key')).toBe('newer');
    }));
});
