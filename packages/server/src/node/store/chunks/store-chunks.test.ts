import { describe, expect, it, vi } from 'vitest';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../../cluster.testing.ts';

const usageOf = async (cluster: TestCluster, node: string, namespace: string) =>
  (await cluster.node(node).service.status.health()).namespaces.find(({ name }) => name === namespace);

const KEYS = Array.from({ length: 200 }, (_none, at) => `key-${at}`);

/** Compares the stores, and returns how many pages us-1 has read for that, and how many records it has got. */
async function compare(cluster: TestCluster) {
  const scan = vi.spyOn(cluster.member('us-1').process!.store, 'scan');
  const { recordsReceived } = await cluster
    .node('us-1')
    .service.storeComparison.compareRegions(undefined, 'default', optionsOf());
  const pages = scan.mock.calls.filter(([from]) => from.startsWith('default.')).length;
  scan.mockRestore();
  return { pages, recordsReceived };
}

describe('a comparison of stores', () => {
  const onScanned = (play: (cluster: TestCluster) => Promise<void>) =>
    onCluster({ us: 1, eu: 1 }, async (cluster) => {
      await Promise.all(KEYS.map((key) => cluster.put('eu-1', key, 'first')));
      await cluster.settle();
      await compare(cluster);
      await play(cluster);
    });

  async function restart(cluster: TestCluster): Promise<void> {
    await cluster.node('us-1').stop();
    cluster.crash('us-1');
    await cluster.start('us-1');
    await cluster.time.sleep(1_000);
  }

  it('reads no record again after overwrites', () =>
    onScanned(async (cluster) => {
      await Promise.all(KEYS.map((key) => cluster.put('eu-1', key, 'second')));
      await cluster.time.sleep(400);
      expect(await compare(cluster)).toEqual({ pages: 0, recordsReceived: 0 });
    }));

  it('reads no record again after a restart', () =>
    onScanned(async (cluster) => {
      await restart(cluster);
      expect(await compare(cluster)).toEqual({ pages: 0, recordsReceived: 0 });
      expect(await usageOf(cluster, 'us-1', 'default')).toMatchObject({ keys: KEYS.length });
    }));

  it('does not trust the saved digests of a store that was written since', () =>
    onScanned(async (cluster) => {
      await cluster.node('us-1').stop();
      const saved = cluster.member('us-1').process!.store.metadataEntry('namespace-chunks') as string;
      cluster.crash('us-1');
      await cluster.start('us-1');
      await cluster.put('us-1', 'one-more', 'first');
      await cluster.member('us-1').process!.store.setMetadataEntry('namespace-chunks', saved);
      cluster.crash('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect(await usageOf(cluster, 'us-1', 'default')).toMatchObject({ keys: KEYS.length + 1 });
    }));
});

describe('the keys and bytes of a namespace', () => {
  it('follow writes, deletes, expiry and drops in each store', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('carts', {}, optionsOf());
      for (const key of ['one', 'two', 'three']) await cluster.put('us-1', key, 'value', { in: 'carts' });
      await cluster.settle();
      const full = await usageOf(cluster, 'eu-1', 'carts');
      expect(full?.keys).toBe(3);
      expect(full?.bytes).toBeGreaterThan(3 * 'value'.length);
      expect(await usageOf(cluster, 'eu-1', 'default')).toMatchObject({ keys: 0, bytes: 0 });
      await cluster.node('ap-1').service.keyValues.delete('carts', 'one', undefined, optionsOf());
      const body = { body: Uint8Array.of(1), contentType: 'text/plain', ttlSeconds: 20 };
      await cluster.node('ap-1').service.keyValues.put('carts', 'two', body, undefined, optionsOf());
      await cluster.settle();
      expect(await usageOf(cluster, 'eu-1', 'carts')).toMatchObject({ keys: 2 });
      await cluster.time.sleep(20_000);
      expect(await usageOf(cluster, 'eu-1', 'carts')).toMatchObject({ keys: 1 });
      await cluster.node('us-1').service.drops.drop('carts', optionsOf());
      await cluster.settle();
      expect(await usageOf(cluster, 'eu-1', 'carts')).toBeUndefined();
    }));
});
