import { describe, expect, it } from 'vitest';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];

const layoutAt = (cluster: TestCluster, node: string) => cluster.node(node).service.layout.agreed(optionsOf());

/** Gives the stores of one region another capacity, for nodes that start later. */
const weigh = (cluster: TestCluster, region: string, capacity: number) =>
  cluster.changeClusterFile((one) =>
    one.name === region ? { ...one, stores: one.stores.map((store) => ({ ...store, capacity })) } : one,
  );

async function restartAll(cluster: TestCluster): Promise<void> {
  for (const node of NODES) cluster.crash(node);
  for (const node of NODES) await cluster.start(node);
  await cluster.settle();
}

describe('the agreed layout', () => {
  it('is at first the one of the cluster file', async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      for (const node of NODES) {
        expect(await layoutAt(cluster, node)).toMatchObject({
          version: 1,
          phase: 'stable',
          regions: [{ name: 'us', stores: [{ name: 'us-1', capacity: 1 }] }, { name: 'eu' }, { name: 'ap' }],
          retired: [],
          differingNodes: [],
        });
        expect(await cluster.node(node).service.status.health()).toMatchObject({
          layout: { version: 1, differingNodes: [] },
        });
      }
    });
  });

  it('follows a changed file once all nodes were started with it', async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      weigh(cluster, 'eu', 2);
      await restartAll(cluster);
      for (const node of NODES)
        expect(await layoutAt(cluster, node)).toMatchObject({
          version: 2,
          regions: [{}, { stores: [{ capacity: 2 }] }, {}],
          differingNodes: [],
        });
      await restartAll(cluster);
      expect(await layoutAt(cluster, 'us-1')).toMatchObject({ version: 2 });
    });
  });

  it('stays while nodes have different files, and all name those that differ', { tags: 'ci' }, async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      weigh(cluster, 'eu', 2);
      for (const node of ['us-1', 'eu-1']) {
        cluster.crash(node);
        await cluster.start(node);
      }
      await cluster.time.sleep(30_000);
      for (const node of NODES)
        expect(await layoutAt(cluster, node)).toMatchObject({ version: 1, differingNodes: ['eu-1', 'us-1'] });
      // The two are a majority, but cannot tell whether the third is down, or cut off and still serving.
      cluster.crash('ap-1');
      await cluster.time.sleep(10_000);
      expect(await layoutAt(cluster, 'us-1')).toMatchObject({ version: 1 });
      await cluster.start('ap-1');
      await cluster.time.sleep(30_000);
      for (const node of NODES) expect(await layoutAt(cluster, node)).toMatchObject({ version: 2, differingNodes: [] });
    });
  });

  it('keeps a node with an empty disk and another file from serving', async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      weigh(cluster, 'eu', 2);
      cluster.wipe('ap-1');
      await cluster.start('ap-1');
      await cluster.settle();
      await expect(cluster.get('ap-1', 'key')).rejects.toThrow('has not agreed on');
      await cluster.put('us-1', 'key', 'value', { level: 'quorum' });
    });
  });

  it('lets a shared store go on if one of its nodes has another file', async () => {
    await onCluster({ us: 1, eu: { sharing: 2 } }, async (cluster) => {
      weigh(cluster, 'eu', 2);
      cluster.crash('eu-1');
      await cluster.start('eu-1');
      await cluster.time.sleep(30_000);
      await expect(cluster.get('eu-1', 'key')).rejects.toThrow('has not agreed on');
      await cluster.put('us-1', 'key', 'value', { level: 'quorum' });
      expect(await cluster.get('eu-2', 'key', { level: 'quorum' })).toEqual(['value']);
    });
  });
});
