import { describe, expect, it } from 'vitest';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../../cluster.testing.ts';

const usageOf = async (cluster: TestCluster, node: string, namespace: string) =>
  (await cluster.node(node).service.status.health()).namespaces.find(({ name }) => name === namespace);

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
