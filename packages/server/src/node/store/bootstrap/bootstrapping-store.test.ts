import { describe, expect, it } from 'vitest';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../../cluster.testing.ts';

const isBootstrapped = (cluster: TestCluster, node: string): boolean => cluster.node(node).metrics().isFilled;

async function keyOf(cluster: TestCluster, store: string): Promise<string> {
  for (let at = 0; ; at++) {
    const { preferenceList } = await cluster.node('us-1').service.status.ring('default', `key-${at}`);
    if (preferenceList.some((replica) => replica.store === store)) return `key-${at}`;
  }
}

describe('while a store is being bootstrapped', () => {
  const KEYS = ['read', 'replaced', 'deleted', 'gone'];

  /** ap-1 has lost its disk, and takes nothing in before `go on`. */
  async function fillSlowly(cluster: TestCluster, play: () => Promise<void>): Promise<void> {
    await cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong' }, optionsOf());
    await cluster.settle();
    for (const key of KEYS) await cluster.put('us-1', key, 'before');
    await cluster.put('us-1', 'deed', 'signed', { in: 'exact' });
    await cluster.node('us-1').service.keyValues.delete('default', 'gone', undefined, optionsOf());
    await cluster.settle();
    cluster.crash('ap-1');
    cluster.wipe('ap-1');
    cluster.passes = (_from, to, message) => !(to === 'ap-1' && message.kind === 'replicationBatch');
    await cluster.start('ap-1');
    await cluster.time.sleep(2_000);
    expect(isBootstrapped(cluster, 'ap-1')).toBe(false);
    await play();
    cluster.passes = () => true;
    await cluster.settle();
    expect(isBootstrapped(cluster, 'ap-1')).toBe(true);
  }

  it('clients read, list, replace and delete through it what it still lacks', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const list = async (options = optionsOf()) => {
        const { items } = await cluster
          .node('ap-1')
          .service.listing.list('default', { prefix: '', limit: 10 }, options);
        return items.map(({ key }) => key);
      };
      await fillSlowly(cluster, async () => {
        for (const level of ['eventual', 'session'] as const) {
          expect(await cluster.get('ap-1', 'read', { level })).toEqual(['before']);
          expect(await cluster.get('ap-1', 'gone', { level })).toEqual([]);
          expect(await list(optionsOf({ level }))).toEqual(['deleted', 'read', 'replaced']);
        }
        expect(await cluster.get('ap-1', 'deed', { in: 'exact' })).toEqual(['signed']);
        await cluster.put('ap-1', 'replaced', 'after');
        expect(await cluster.get('ap-1', 'replaced')).toEqual(['after']);
        expect(
          (await cluster.node('ap-1').service.keyValues.delete('default', 'deleted', undefined, optionsOf())).existed,
        ).toBe(true);
        expect(await cluster.get('ap-1', 'deleted')).toEqual([]);
      });
      for (const node of ['us-1', 'eu-1', 'ap-1']) {
        expect(await cluster.get(node, 'replaced')).toEqual(['after']);
        expect(await cluster.get(node, 'deleted')).toEqual([]);
      }
    }));

  it('other nodes read what it lacks from another region, even if it is nearer', () =>
    onCluster({ us: 2, eu: 1, ap: 1 }, async (cluster) => {
      const key = await keyOf(cluster, 'us-2');
      await cluster.put('us-1', key, 'before');
      await cluster.settle();
      cluster.wipe('us-2');
      cluster.passes = (_from, to, message) => !(to === 'us-2' && message.kind === 'replicationBatch');
      await cluster.start('us-2');
      await cluster.time.sleep(2_000);
      expect(isBootstrapped(cluster, 'us-2')).toBe(false);
      for (const node of ['us-2', 'us-1', 'eu-1'])
        for (const level of ['eventual', 'session'] as const)
          expect([node, await cluster.get(node, key, { level })]).toEqual([node, ['before']]);
    }));

  it('it returns what it has if it reaches nobody', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await fillSlowly(cluster, async () => {
        for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
        await cluster.time.sleep(3_000);
        expect(await cluster.get('ap-1', 'read')).toEqual([]);
        await cluster.put('ap-1', 'new', 'written');
        expect(await cluster.get('ap-1', 'new')).toEqual(['written']);
        cluster.heal();
      });
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(await cluster.get(node, 'new')).toEqual(['written']);
    }));
});
