// @module-tag release/models

import type { RecordKey } from '@meridian/core/base/ids';
import { LAYOUT_DEFINITION_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { withStoreHistory } from '@meridian/core/cluster/placement/plan/continued-layout';
import { describe, expect, it } from 'vitest';
import { codeOf, layoutOf, onCluster, optionsOf, type TestCluster } from '../../cluster.testing.ts';
import { placeKeysDifferently } from '../other-layout.testing.ts';
import {
  beginChange,
  changeTo,
  expectAll,
  heldAt,
  KEYS,
  putAll,
  startNew,
  untilPhase,
  untilStable,
  withoutStore,
} from './changing-cluster.testing.ts';

/** Begins to replace the store that has the only replica of a namespace. */
async function beginToReplaceOnlyReplica(cluster: TestCluster): Promise<void> {
  await cluster.node('us-1').service.namespaces.put('single', { placement: { us: 1 } }, optionsOf());
  await putAll(cluster, 'us-1', ' one', { in: 'single' });
  await beginChange(cluster, withoutStore('us-1', layoutOf({ us: 2, eu: 1, ap: 1 }).regions));
}

describe('changing the layout of a running cluster', () => {
  it('gives a store that joins its share, and takes it back when the store leaves', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await putAll(cluster, 'us-1', ' one');
      await changeTo(cluster, { us: 2, eu: 1, ap: 1 });
      expect(heldAt(cluster, 'us-2')).toBeGreaterThan(30);
      expect(heldAt(cluster, 'us-1') + heldAt(cluster, 'us-2')).toBe(KEYS.length);
      await expectAll(cluster, ['us-1', 'us-2', 'eu-1', 'ap-1'], ' one');
      await putAll(cluster, 'us-2', ' two');
      await changeTo(cluster, { us: 1, eu: 1, ap: 1 });
      expect(heldAt(cluster, 'us-1')).toBe(KEYS.length);
      expect(heldAt(cluster, 'us-2')).toBe(0);
      cluster.crash('us-2');
      await expectAll(cluster, ['us-1', 'eu-1', 'ap-1'], ' two');
    }));

  it('moves registers, which then need only the new replicas', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      const strong = { in: 'locks', timeoutMs: 5_000 };
      await cluster.node('us-1').service.namespaces.put('locks', { mode: 'strong' }, optionsOf());
      await putAll(cluster, 'us-1', ' one', strong);
      await changeTo(cluster, { us: 2, eu: 1, ap: 1 });
      await expectAll(cluster, ['us-2', 'eu-1'], ' one', { ...strong, level: 'strong' });
      await putAll(cluster, 'us-2', ' two', strong);
      await changeTo(cluster, { us: 1, eu: 1, ap: 1 });
      cluster.crash('us-2');
      await expectAll(cluster, ['us-1', 'eu-1'], ' two', { ...strong, level: 'strong' });
    }));

  it('leaves a node that joins unready until the cluster has taken it in', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await putAll(cluster, 'us-1', ' one');
      const regions = await startNew(cluster, layoutOf({ us: 1, eu: 1, ap: 1, af: 2 }).regions);
      await cluster.settle();
      expect(['af-1', 'af-2'].map((node) => cluster.node(node).service.status.isReady())).toEqual([false, false]);
      await expect(cluster.get('af-1', 'key-1')).rejects.toThrow('is not in the layout of the cluster');
      await expect(cluster.put('af-1', 'key-1', 'lost')).rejects.toThrow('is not in the layout of the cluster');
      await beginChange(cluster, regions);
      while (!cluster.node('af-1').service.status.isReady()) await cluster.time.sleep(10);
      await expectAll(cluster, ['af-1'], ' one');
    }));

  it('adds a region and takes it away again', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await putAll(cluster, 'us-1', ' one');
      await changeTo(cluster, { us: 1, eu: 1, ap: 1, af: 1 });
      expect(heldAt(cluster, 'af-1')).toBe(KEYS.length);
      await putAll(cluster, 'af-1', ' two');
      await changeTo(cluster, { us: 1, eu: 1, ap: 1 });
      expect(heldAt(cluster, 'af-1')).toBe(0);
      await cluster.time.sleep(5_000);
      expect(cluster.simulated.log.join('\n')).toContain('af-1 this node has left the cluster and can be stopped');
      expect([cluster.node('af-1').service.status.isReady(), cluster.node('us-1').service.status.isReady()]).toEqual([
        false,
        true,
      ]);
      await expect(cluster.get('af-1', 'key-1')).rejects.toThrow('This node has left the cluster.');
      cluster.crash('af-1');
      await expectAll(cluster, ['us-1', 'eu-1', 'ap-1'], ' two', { level: 'quorum' });
    }));

  it('bootstraps a store that comes back with the disk that it left with', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      const [three, four] = [
        { us: 1, eu: 1, ap: 1 },
        { us: 1, eu: 1, ap: 1, af: 1 },
      ];
      const strong = { in: 'locks', timeoutMs: 5_000 };
      await cluster.node('us-1').service.namespaces.put('locks', { mode: 'strong' }, optionsOf());
      await changeTo(cluster, four);
      await putAll(cluster, 'af-1', ' one');
      await putAll(cluster, 'af-1', ' one', strong);
      await changeTo(cluster, three);
      await changeTo(cluster, four);
      expect(heldAt(cluster, 'af-1')).toBe(KEYS.length);
      await expectAll(cluster, ['af-1'], ' one');
      await expectAll(cluster, ['af-1'], ' one', { ...strong, level: 'eventual' });
      // It must not take part with claims from before.
      await changeTo(cluster, three);
      await putAll(cluster, 'us-1', ' two');
      await changeTo(cluster, four);
      await expectAll(cluster, ['af-1'], ' two');
    }));

  it('bootstraps a lost disk with values from a store that has given them away', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await putAll(cluster, 'us-1', ' one');
      await changeTo(cluster, { us: 2, eu: 1, ap: 1 });
      cluster.wipe('ap-1');
      // It reads the writer first.
      for (const other of ['us-2', 'eu-1']) cluster.split('ap-1', other);
      await cluster.start('ap-1');
      await cluster.time.sleep(5_000);
      cluster.heal();
      await cluster.time.sleep(5_000);
      expect(cluster.node('ap-1').metrics().isFilled).toBe(true);
      await expectAll(cluster, ['ap-1'], ' one');
    }));

  it('lets two stores that are being bootstrapped at the same time take the writes of each other', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await changeTo(cluster, { us: 1, eu: 1, ap: 1, af: 1 });
      // So neither can finish.
      cluster.passes = (from, _to, message) =>
        message.kind !== 'replicationBatch' || from === 'eu-1' || from === 'ap-1';
      for (const node of ['eu-1', 'ap-1']) cluster.wipe(node);
      for (const node of ['eu-1', 'ap-1']) await cluster.start(node);
      await cluster.settle();
      await putAll(cluster, 'eu-1', ' one');
      await cluster.settle();
      // If ap-1 left them out, it might count as bootstrapped without reading eu-1 again.
      expect(heldAt(cluster, 'ap-1')).toBe(KEYS.length);
    }));

  it.each(['announced', 'copying', 'both', 'rewriting', 'switched'])(
    'goes back if it is cancelled while it is %s',
    (phase) =>
      onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
        const strong = { in: 'locks', timeoutMs: 5_000 };
        await cluster.node('us-1').service.namespaces.put('locks', { mode: 'strong' }, optionsOf());
        await putAll(cluster, 'us-1', ' one');
        await putAll(cluster, 'us-1', ' one', strong);
        await beginChange(cluster, layoutOf({ us: 2, eu: 1, ap: 1 }).regions);
        await untilPhase(cluster, phase);
        // A node that has just joined may not know the layout yet.
        await putAll(cluster, phase === 'announced' ? 'eu-1' : 'us-2', ' two');
        await putAll(cluster, 'eu-1', ' two', strong);
        await cluster.node('eu-1').service.layout.steer('cancel', optionsOf({ timeoutMs: 5_000 }));
        await untilStable(cluster);
        cluster.crash('us-2');
        expect(heldAt(cluster, 'us-1')).toBe(KEYS.length);
        await expectAll(cluster, ['us-1', 'eu-1', 'ap-1'], ' two');
        await expectAll(cluster, ['us-1', 'ap-1'], ' two', { ...strong, level: 'strong' });
      }),
  );

  it('leaves a store as it is that was to leave, and did not know of it before the change was cancelled', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await changeTo(cluster, { us: 2, eu: 1, ap: 1 });
      await putAll(cluster, 'us-1', ' one');
      const id = cluster.storeId('us-2');
      // The others do not know yet that it cannot be reached.
      for (const other of ['us-1', 'eu-1', 'ap-1']) cluster.split('us-2', other);
      await beginChange(cluster, layoutOf({ us: 1, eu: 1, ap: 1 }).regions);
      await cluster.node('eu-1').service.layout.steer('cancel', optionsOf({ timeoutMs: 5_000 }));
      cluster.heal();
      await untilStable(cluster);
      expect(cluster.storeId('us-2')).toBe(id);
      await expectAll(cluster, ['us-1', 'us-2', 'eu-1', 'ap-1'], ' one');
    }));

  it('waits while it is paused, also over restarts, and goes on when it is resumed', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await putAll(cluster, 'us-1', ' one');
      await beginChange(cluster, layoutOf({ us: 2, eu: 1, ap: 1 }).regions);
      await cluster.node('us-1').service.layout.steer('pause', optionsOf({ timeoutMs: 5_000 }));
      const { phase } = cluster.node('us-1').metrics().layout;
      for (const node of ['us-1', 'eu-1', 'ap-1']) cluster.crash(node);
      for (const node of ['us-1', 'eu-1', 'ap-1']) await cluster.start(node);
      await cluster.time.sleep(20_000);
      expect(cluster.node('us-1').metrics().layout.phase).toBe(phase);
      await expectAll(cluster, ['us-1', 'eu-1'], ' one', { level: 'quorum' });
      await cluster.node('ap-1').service.layout.steer('resume', optionsOf({ timeoutMs: 5_000 }));
      await untilStable(cluster);
      await expectAll(cluster, ['us-1', 'us-2', 'eu-1', 'ap-1'], ' one');
    }));

  it('gives the keys of a store that is lost for good to the others', () =>
    onCluster({ us: 2, eu: 1, ap: 1 }, async (cluster) => {
      await putAll(cluster, 'us-1', ' one');
      await cluster.settle();
      cluster.crash('us-2');
      await cluster.settle();
      await cluster.node('eu-1').service.layout.retire('us-2', optionsOf({ timeoutMs: 5_000 }));
      await changeTo(cluster, { us: 1, eu: 1, ap: 1 });
      expect(heldAt(cluster, 'us-1')).toBe(KEYS.length);
      await expectAll(cluster, ['us-1', 'eu-1', 'ap-1'], ' one');
    }));

  it('retires no store that is to get the only replica of some keys', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await beginToReplaceOnlyReplica(cluster);
      await untilPhase(cluster, 'copying');
      cluster.crash('us-2');
      await cluster.settle();
      const retiring = () => cluster.node('eu-1').service.layout.retire('us-2', optionsOf({ timeoutMs: 5_000 }));
      expect(await codeOf(retiring())).toBe('LAYOUT_CONFLICT');
      await cluster.node('eu-1').service.layout.steer('cancel', optionsOf({ timeoutMs: 5_000 }));
      await retiring();
      await untilStable(cluster);
      await expectAll(cluster, ['us-1', 'eu-1'], ' one', { in: 'single' });
    }));

  it('deletes nothing that only retired stores were to take over', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await beginToReplaceOnlyReplica(cluster);
      await untilPhase(cluster, 'switched');
      cluster.wipe('us-1');
      await cluster.settle();
      // Each of the two would reject this, if it knew of the other.
      await Promise.all([
        cluster.node('eu-1').service.layout.steer('cancel', optionsOf({ timeoutMs: 5_000 })),
        cluster.node('ap-1').service.layout.retire('us-1', optionsOf({ timeoutMs: 5_000 })),
      ]);
      await cluster.time.sleep(20_000);
      expect(heldAt(cluster, 'us-2', 'single')).toBe(KEYS.length);
      await cluster.start('us-1');
      await cluster.time.sleep(20_000);
      await expectAll(cluster, ['us-1', 'eu-1'], ' one', { in: 'single' });
    }));

  it('replaces a store that is lost for good', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await putAll(cluster, 'us-1', ' one');
      await cluster.settle();
      cluster.crash('ap-1');
      await cluster.settle();
      await cluster.node('eu-1').service.layout.retire('ap-1', optionsOf({ timeoutMs: 5_000 }));
      await beginChange(cluster, withoutStore('ap-1', layoutOf({ us: 1, eu: 1, ap: 2 }).regions));
      await untilStable(cluster);
      cluster.crash('us-1');
      await expectAll(cluster, ['eu-1', 'ap-2'], ' one', { level: 'quorum' });
    }));

  it('bootstraps a store whose disk is lost from enough of the old replicas', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      const strong = { in: 'locks', timeoutMs: 5_000 };
      await cluster.node('us-1').service.namespaces.put('locks', { mode: 'strong' }, optionsOf());
      await beginChange(cluster, layoutOf({ us: 1, eu: 1, ap: 1, af: 1 }).regions);
      await cluster.node('us-1').service.layout.steer('pause', optionsOf({ timeoutMs: 5_000 }));
      await cluster.settle();
      for (const node of ['us-1', 'ap-1']) for (const other of ['eu-1', 'af-1']) cluster.split(node, other);
      await cluster.settle();
      await cluster.put('us-1', 'key', 'kept', strong);
      cluster.crash('ap-1');
      cluster.wipe('us-1');
      cluster.heal();
      await cluster.start('us-1');
      await cluster.settle();
      // Only ap-1 has the value. The new region has a reply too, but took no part.
      expect(cluster.node('us-1').metrics().isFilled).toBe(false);
      await cluster.start('ap-1');
      await cluster.settle();
      expect(await cluster.get('us-1', 'key', { ...strong, level: 'strong' })).toEqual(['kept']);
    }));

  it('does not respond to a node that places keys by the changed file, before it knows of the change', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      const strong = { in: 'locks', timeoutMs: 3_000 };
      await cluster.node('us-1').service.namespaces.put('locks', { mode: 'strong' }, optionsOf());
      await cluster.put('us-1', 'key', 'old', strong);
      // By the changed file, us-1 and ap-2 are a majority. By the layout in force, eu-1 and ap-1 are.
      const next = await startNew(cluster, withoutStore('ap-1', layoutOf({ us: 1, eu: 1, ap: 2 }).regions));
      const { version } = await cluster.node('us-1').service.layout.agreed(optionsOf());
      for (const node of ['us-1', 'ap-1']) cluster.split(node, 'eu-1');
      await cluster.node('us-1').applyLayout(next, version, optionsOf());
      cluster.crash('eu-1');
      cluster.heal();
      await cluster.settle();
      let isUninformed = true;
      const isOfLayout = (key: RecordKey): boolean => key === definitionKey(LAYOUT_DEFINITION_NAME);
      cluster.passes = (from, to, message) => {
        if (!isUninformed || message.kind !== 'request') return true;
        const call = message.call;
        if (to === 'eu-1') return call.kind !== 'merge';
        return from !== 'eu-1' || (call.kind !== 'fetch' && !(call.kind === 'register' && call.keys.some(isOfLayout)));
      };
      cluster.changeClusterFile((region) => next.find(({ name }) => name === region.name) ?? region);
      await cluster.start('eu-1');
      placeKeysDifferently(cluster, 'eu-1');
      expect(await codeOf(cluster.put('eu-1', 'key', 'new', strong))).toBe('QUORUM_UNAVAILABLE');
      isUninformed = false;
      await untilStable(cluster);
      expect(await cluster.get('eu-1', 'key', { ...strong, level: 'strong' })).toEqual(['old']);
    }));

  it('waits for a store that is away, and names it, while requests go on', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await putAll(cluster, 'us-1', ' one');
      await beginChange(cluster, layoutOf({ us: 2, eu: 1, ap: 1 }).regions);
      cluster.crash('ap-1');
      await cluster.time.sleep(10_000);
      expect(cluster.node('us-1').metrics().layout).toMatchObject({ phase: 'announced', unfinishedStores: ['ap-1'] });
      await putAll(cluster, 'eu-1', ' two', { level: 'quorum' });
      await cluster.start('ap-1');
      await untilStable(cluster);
      await expectAll(cluster, ['us-1', 'us-2', 'eu-1', 'ap-1'], ' two');
    }));

  it.each(['both', 'rewriting'])('serves all keys without a region while it is %s', (phase) =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      const strong = { in: 'locks', timeoutMs: 5_000 };
      await cluster.node('us-1').service.namespaces.put('locks', { mode: 'strong' }, optionsOf());
      await putAll(cluster, 'us-1', ' one');
      await putAll(cluster, 'us-1', ' one', strong);
      // Half of the keys move from one store of the region to the other.
      await beginChange(cluster, layoutOf({ us: 1, eu: 1, ap: 2 }).regions);
      await untilPhase(cluster, phase);
      await cluster.node('us-1').service.layout.steer('pause', optionsOf({ timeoutMs: 5_000 }));
      for (const node of ['ap-1', 'ap-2']) cluster.crash(node);
      await cluster.settle();
      expect(cluster.node('us-1').metrics().layout.phase).toBe(phase);
      await putAll(cluster, 'eu-1', ' two', strong);
      await putAll(cluster, 'eu-1', ' two', { level: 'quorum' });
      await expectAll(cluster, ['us-1'], ' two', { ...strong, level: 'strong' });
      await expectAll(cluster, ['us-1'], ' two', { level: 'quorum' });
      for (const node of ['ap-1', 'ap-2']) await cluster.start(node);
      await cluster.settle();
      await cluster.node('us-1').service.layout.steer('resume', optionsOf({ timeoutMs: 5_000 }));
      await untilStable(cluster);
      await expectAll(cluster, ['ap-1', 'ap-2'], ' two', { ...strong, level: 'strong' });
      await expectAll(cluster, ['ap-1', 'ap-2'], ' two');
    }),
  );

  it('replaces most stores at once, which begin no cluster of their own', () =>
    onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
      await putAll(cluster, 'us-1', ' one');
      const { layout: file } = cluster.simulated;
      const renamed = layoutOf({ us: 2, eu: 2, ap: 1 }).regions.map(({ stores, nodes, ...region }) => ({
        ...region,
        stores: stores.slice(-1),
        nodes: nodes.slice(-1),
      }));
      const layout = { ...file, regions: withStoreHistory(file.regions, renamed) };
      for (const node of layout.regions.flatMap(({ nodes }) => nodes).slice(0, 2))
        await cluster.simulated.start(cluster.simulated.addMember(node, layout));
      await cluster.time.sleep(10_000);
      expect(cluster.node('us-2').metrics().isFilled).toBe(false);
      const options = optionsOf({ timeoutMs: 5_000 });
      const { version } = await cluster.node('us-1').service.layout.agreed(options);
      await cluster.node('us-1').applyLayout(layout.regions, version, options);
      await cluster.time.sleep(30_000);
      expect(cluster.node('us-2').metrics().layout).toMatchObject({ phase: 'stable', unfinishedStores: [] });
      for (const node of ['us-1', 'eu-1']) cluster.crash(node);
      await expectAll(cluster, ['us-2', 'eu-2', 'ap-1'], ' one', { level: 'quorum' });
    }));
});
