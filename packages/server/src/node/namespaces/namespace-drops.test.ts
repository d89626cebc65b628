// @module-tag ci

import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'] as const;
const MODES = ['eventual', 'strong'] as const;
const KEYS = ['a', 'b', 'c'] as const;
const RETENTION_MS = 60_000;
const HOUR_MS = 3_600_000;

/** A cluster on which dropped namespaces can be restored for a minute. */
function onDroppingCluster(play: (cluster: TestCluster) => Promise<void>, retentionMs = RETENTION_MS): Promise<void> {
  const restartAll = async (cluster: TestCluster) => {
    cluster.simulated.dropRetentionMs = retentionMs;
    for (const node of NODES) {
      cluster.crash(node);
      await cluster.start(node);
    }
    await cluster.settle();
    await play(cluster);
  };
  return onCluster(THREE_REGIONS, restartAll);
}

/** Makes a namespace of each mode, with values and settings that all nodes have. */
async function createFilled(cluster: TestCluster): Promise<void> {
  for (const mode of MODES) {
    await cluster.node('us-1').service.namespaces.put(mode, { mode, defaultTtlSeconds: 7_200 }, optionsOf());
    for (const key of KEYS) await cluster.put('us-1', key, `${mode} ${key}`, { in: mode });
  }
  await cluster.settle();
}

/** How many keys of a namespace lie on the disk of a node. */
function storedKeys(cluster: TestCluster, node: string, id: string): number {
  return [...cluster.disk(node).durableKeys()].filter((key) => key.startsWith(`${id}\0`)).length;
}

async function expectWhole(cluster: TestCluster, more: readonly string[] = []): Promise<void> {
  for (const mode of MODES)
    for (const node of NODES) {
      expect(await cluster.node(node).service.namespaces.find(mode, optionsOf())).toMatchObject({
        mode,
        defaultTtlSeconds: 7_200,
      });
      for (const key of KEYS) expect(await cluster.get(node, key, { in: mode })).toEqual([`${mode} ${key}`]);
      for (const key of more)
        expect([mode, node, await cluster.get(node, key, { in: mode })]).toEqual([mode, node, [key]]);
    }
}

describe('a dropped namespace', () => {
  it('is gone for clients, and can be restored with its data, ETags and settings in every region', () =>
    onDroppingCluster(async (cluster) => {
      await createFilled(cluster);
      const tagOf = async (mode: string) =>
        (await cluster.node('ap-1').service.keyValues.get(mode, 'a', optionsOf())).head.etag;
      const tags = await Promise.all(MODES.map(tagOf));
      for (const mode of MODES) {
        const dropped = await cluster.node('eu-1').service.drops.drop(mode, optionsOf());
        expect(dropped).toMatchObject({ id: `${mode}.1`, name: mode });
        for (const node of NODES) {
          expect(await codeOf(cluster.get(node, 'a', { in: mode }))).toBe('NAMESPACE_NOT_FOUND');
          expect(cluster.node(node).service.drops.restorable()).toEqual([dropped]);
        }
        expect((await cluster.node('us-1').service.changeFeed.after(0, 1_000, undefined)).changes).not.toContainEqual(
          expect.objectContaining({ record: expect.objectContaining({ namespace: mode }) }),
        );
        await cluster.settle();
        await cluster.node('ap-1').service.drops.restore(mode, undefined, optionsOf());
      }
      await expectWhole(cluster);
      expect(await Promise.all(MODES.map(tagOf))).toEqual(tags);
    }));

  it('keeps every write that was acknowledged before the drop, even if only one region had it', () =>
    onDroppingCluster(async (cluster) => {
      await createFilled(cluster);
      cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch' && message.kind !== 'chosen';
      for (const mode of MODES) await cluster.put('ap-1', 'late', 'late', { in: mode });
      for (const mode of MODES) await cluster.node('us-1').service.drops.drop(mode, optionsOf());
      cluster.passes = () => true;
      await cluster.settle();
      for (const mode of MODES) await cluster.node('eu-1').service.drops.restore(mode, undefined, optionsOf());
      await expectWhole(cluster, ['late']);
    }));

  it('keeps the writes of a region that was cut off or down during the drop', () =>
    onDroppingCluster(async (cluster) => {
      await createFilled(cluster);
      for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
      await cluster.settle();
      await cluster.node('us-1').service.drops.drop('eventual', optionsOf());
      await cluster.put('ap-1', 'apart', 'apart', { in: 'eventual' });
      cluster.crash('ap-1');
      cluster.heal();
      await cluster.settle();
      await cluster.start('ap-1');
      await cluster.settle();
      expect(await codeOf(cluster.get('ap-1', 'a', { in: 'eventual' }))).toBe('NAMESPACE_NOT_FOUND');
      await cluster.node('eu-1').service.drops.restore('eventual', undefined, optionsOf());
      await cluster.settle();
      for (const node of NODES) expect(await cluster.get(node, 'apart', { in: 'eventual' })).toEqual(['apart']);
      await expectWhole(cluster);
    }));

  it('is copied to a new store before it is restored', () =>
    onDroppingCluster(async (cluster) => {
      await createFilled(cluster);
      for (const mode of MODES) await cluster.node('us-1').service.drops.drop(mode, optionsOf());
      cluster.wipe('eu-1');
      await cluster.start('eu-1');
      await cluster.settle();
      await cluster.settle();
      for (const mode of MODES) await cluster.node('ap-1').service.drops.restore(mode, undefined, optionsOf());
      await expectWhole(cluster);
    }));

  it('stays complete on every disk until its retention ends, and is then removed from all', () =>
    onDroppingCluster(async (cluster) => {
      await createFilled(cluster);
      const stored = () => MODES.map((mode) => NODES.map((node) => storedKeys(cluster, node, `${mode}.1`)));
      const whole = stored();
      for (const mode of MODES) await cluster.node('us-1').service.drops.drop(mode, optionsOf());
      await cluster.time.sleep(RETENTION_MS - 5_000);
      expect(stored()).toEqual(whole);
      await cluster.time.sleep(20_000);
      expect(stored().flat()).toEqual(new Array(6).fill(0));
      for (const mode of MODES) {
        const restoring = cluster.node('us-1').service.drops.restore(mode, undefined, optionsOf());
        expect(await codeOf(restoring)).toBe('NAMESPACE_NOT_FOUND');
      }
      expect(cluster.node('ap-1').service.drops.restorable()).toEqual([]);
    }));

  it('is not removed early by a node whose clock is ahead, not even after a restart', () =>
    onDroppingCluster(async (cluster) => {
      await createFilled(cluster);
      for (const mode of MODES) await cluster.node('us-1').service.drops.drop(mode, optionsOf());
      for (const node of NODES) {
        cluster.simulated.jumpClock(cluster.member(node), HOUR_MS);
        cluster.crash(node);
        // It can ask a majority before any ping has given it the time.
        cluster.passes = (_from, to, message) => !(to === node && message.kind === 'ping');
        await cluster.start(node);
        await cluster.time.sleep(3_000);
        cluster.passes = () => true;
        await cluster.settle();
        cluster.simulated.jumpClock(cluster.member(node), 0);
      }
      for (const mode of MODES) await cluster.node('us-1').service.drops.restore(mode, undefined, optionsOf());
      await expectWhole(cluster);
    }));

  it('is restored completely or not at all, however close to the end of its retention', () =>
    onDroppingCluster(async (cluster) => {
      const ends = new Set<string>();
      for (let race = 0; race < 12; race++) {
        const name = `race-${race}`;
        await cluster.node('us-1').service.namespaces.put(name, {}, optionsOf());
        for (const key of KEYS) await cluster.put('us-1', key, key, { in: name });
        await cluster.settle();
        await cluster.node('us-1').service.drops.drop(name, optionsOf());
        await cluster.time.sleep(RETENTION_MS + race * 60);
        const code = await codeOf(cluster.node('eu-1').service.drops.restore(name, undefined, optionsOf()));
        ends.add(code);
        await cluster.settle();
        const left = NODES.map((node) => storedKeys(cluster, node, `${name}.1`));
        expect([code, ...left]).toEqual(code === 'no error' ? [code, 3, 3, 3] : ['NAMESPACE_NOT_FOUND', 0, 0, 0]);
      }
      expect(ends.size).toBe(2);
    }));

  it('can be restored by its id after a newer namespace of the same name was dropped', () =>
    onDroppingCluster(async (cluster) => {
      const node = cluster.node('us-1');
      const make = async (value: string) => {
        await node.service.namespaces.put('shop', {}, optionsOf());
        await cluster.put('us-1', 'key', value, { in: 'shop' });
      };
      await make('first');
      await node.service.drops.drop('shop', optionsOf());
      await make('second');
      const rejected = await node.service.drops.restore('shop', undefined, optionsOf()).catch((error: Error) => error);
      expect(rejected).toMatchObject({ code: 'NAMESPACE_CONFLICT' });
      expect((rejected as Error).message).toContain('meridian namespace restore shop --id shop.1');
      await node.service.drops.drop('shop', optionsOf());
      expect(node.service.drops.restorable().map(({ id }) => id)).toEqual(['shop.1', 'shop.2']);
      expect((await node.service.drops.restore('shop', 'shop.1', optionsOf())).id).toBe('shop.1');
      await cluster.settle();
      for (const at of NODES) expect(await cluster.get(at, 'key', { in: 'shop' })).toEqual(['first']);
      // The next of this name must not meet the data of the second.
      await node.service.drops.drop('shop', optionsOf());
      await make('third');
      expect((await node.service.namespaces.find('shop', optionsOf())).id).toBe('shop.3');
      await node.service.drops.drop('shop', optionsOf());
      expect((await node.service.drops.restore('shop', undefined, optionsOf())).id).toBe('shop.3');
      expect(await codeOf(node.service.drops.restore('shop', 'shop.9', optionsOf()))).toBe('NAMESPACE_CONFLICT');
    }));

  it('is purged only by its id while another of its name can be restored', () =>
    onDroppingCluster(async (cluster) => {
      const node = cluster.node('us-1');
      for (const id of ['shop.1', 'shop.2', 'shop.3']) {
        await node.service.namespaces.put('shop', {}, optionsOf());
        await cluster.put('us-1', 'key', 'value', { in: 'shop' });
        await cluster.settle();
        if (id !== 'shop.3') await node.service.drops.drop('shop', optionsOf());
      }
      const stored = () => NODES.map((at) => ['shop.1', 'shop.2', 'shop.3'].map((id) => storedKeys(cluster, at, id)));
      await expect(node.service.drops.purge('shop', optionsOf())).rejects.toMatchObject({
        code: 'NAMESPACE_CONFLICT',
        message: expect.stringContaining('shop.3 (live), shop.1 (dropped), shop.2 (dropped)'),
      });
      for (const id of ['shop.4', 'shop.0', 'shop.01', 'shop', 'cart.1'])
        expect(await codeOf(node.service.drops.purgeById('shop', id, optionsOf()))).toBe('NAMESPACE_NOT_FOUND');
      await cluster.settle();
      expect(stored()).toEqual(NODES.map(() => [1, 1, 1]));

      await node.service.drops.purgeById('shop', 'shop.1', optionsOf());
      await cluster.settle();
      expect(stored()).toEqual(NODES.map(() => [0, 1, 1]));
      expect(node.service.namespaces.all().map(({ id }) => id)).toContain('shop.3');

      await node.service.drops.drop('shop', optionsOf());
      expect(await codeOf(node.service.drops.purge('shop', optionsOf()))).toBe('NAMESPACE_CONFLICT');
      await node.service.drops.purgeById('shop', 'shop.2', optionsOf());
      await cluster.settle();
      expect(stored()).toEqual(NODES.map(() => [0, 0, 1]));
      await node.service.drops.purge('shop', optionsOf());
      await cluster.settle();
      expect(stored()).toEqual(NODES.map(() => [0, 0, 0]));
    }));

  it('is removed at once if the retention is 0', () =>
    onDroppingCluster(async (cluster) => {
      await createFilled(cluster);
      for (const mode of MODES)
        expect(await cluster.node('us-1').service.drops.drop(mode, optionsOf())).toBeUndefined();
      await cluster.settle();
      for (const mode of MODES) for (const node of NODES) expect(storedKeys(cluster, node, `${mode}.1`)).toBe(0);
    }, 0));
});
