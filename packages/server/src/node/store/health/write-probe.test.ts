import { describe, expect, it } from 'vitest';
import { SimulatedServer } from '../../../../../../test/simulation/ports/simulated-database.ts';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../../cluster.testing.ts';

const isWritable = (cluster: TestCluster, node: string): boolean => cluster.node(node).metrics().isWritable;

describe('a store that takes no writes', () => {
  it('is noticed to take them again although no client writes', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const disk = cluster.disk('us-1');
      disk.isFull = true;
      expect(await codeOf(cluster.put('us-1', 'key', 'value'))).toBe('STORE_FULL');
      await cluster.time.sleep(10_000);
      expect(isWritable(cluster, 'us-1')).toBe(false);
      disk.isFull = false;
      await cluster.time.sleep(3_000);
      expect(isWritable(cluster, 'us-1')).toBe(true);
      expect((await cluster.node('us-1').service.status.health()).status).toBe('ok');
    }));

  it('is noticed although no client writes, if it says that it is short of room', () =>
    onCluster({ us: 1 }, async (cluster) => {
      await cluster.settle();
      const [disk, { process }] = [cluster.disk('us-1'), cluster.member('us-1')];
      if (!process) throw new Error('us-1 does not run');
      process.store.isShortOfSpace = () => disk.isFull;
      for (const state of ['serving', 'disk-full', 'serving']) {
        disk.isFull = state === 'disk-full';
        await cluster.time.sleep(3_000);
        expect(await cluster.node('us-1').service.status.health()).toMatchObject({ state });
      }
    }));

  it.each(['eventual', 'strong'] as const)(
    'is noticed where it is others who bring %s writes',
    { tags: 'ci' },
    (mode) =>
      onCluster(THREE_REGIONS, async (cluster) => {
        await cluster.node('us-1').service.namespaces.put('written', { mode }, optionsOf());
        await cluster.settle();
        cluster.disk('eu-1').isFull = true;
        // Strong ones are asked for before the stream brings them: that has to do.
        if (mode === 'strong')
          cluster.passes = (_from, to, message) => !(to === 'eu-1' && message.kind === 'replicationBatch');
        await cluster.put('us-1', 'key', 'value', { in: 'written' });
        await cluster.time.sleep(5_000);
        // Of what comes behind a gap nothing is written: that it does not fail says nothing.
        for (let at = 0; at < 20; at++) {
          await cluster.put('us-1', `key-${at}`, 'value', { in: 'written' });
          await cluster.time.sleep(100);
          expect([isWritable(cluster, 'eu-1'), isWritable(cluster, 'us-1')]).toEqual([false, true]);
        }
        cluster.disk('eu-1').isFull = false;
        cluster.passes = () => true;
        await cluster.settle();
        expect(isWritable(cluster, 'eu-1')).toBe(true);
      }),
  );

  it('is named in the error of a strong write that lacks a majority', () =>
    onCluster({ us: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong' }, optionsOf());
      cluster.disk('us-1').isFull = true;
      await expect(cluster.put('us-1', 'key', 'value', { in: 'exact', timeoutMs: 1_000 })).rejects.toThrow(
        'The store of this node rejects writes. Nothing was written.',
      );
      cluster.disk('us-1').isFull = false;
    }));

  it('is noticed although no client writes, if its database is away', () =>
    onCluster({ us: 1, eu: { sharing: 2 } }, async (cluster) => {
      const { disk } = cluster.member('eu-1');
      if (!(disk instanceof SimulatedServer)) throw new Error('eu-1 stands on no database');
      disk.isDown = true;
      await cluster.time.sleep(5_000);
      expect(['eu-1', 'eu-2', 'us-1'].map((node) => isWritable(cluster, node))).toEqual([false, false, true]);
      disk.isDown = false;
      await cluster.time.sleep(5_000);
      expect(['eu-1', 'eu-2'].map((node) => isWritable(cluster, node))).toEqual([true, true]);
    }));
});
