// @module-tag release/models

import type { Placement } from '@meridian/core/cluster/placement/layout';
import { describe, expect, it } from 'vitest';
import { codeOf, layoutOf, onCluster, optionsOf, type TestCluster } from '../../cluster.testing.ts';
import {
  beginChange,
  changeTo,
  expectAll,
  heldAt,
  putAll,
  startNew,
  untilPhase,
  untilStable,
} from './changing-cluster.testing.ts';

const THREE = { us: 1, eu: 1, ap: 1 };
const options = optionsOf({ timeoutMs: 5_000 });
const [shop, locks] = [
  { in: 'shop', timeoutMs: 5_000 },
  { in: 'locks', timeoutMs: 5_000 },
];

/** With an eventual namespace and a strong one that have this placement, and a hundred keys each. */
function withNamespaces(placement: Placement, play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster(THREE, async (cluster) => {
    await cluster.node('us-1').service.namespaces.put('shop', { placement }, options);
    await cluster.node('us-1').service.namespaces.put('locks', { placement, mode: 'strong' }, options);
    await putAll(cluster, 'us-1', ' one', shop);
    await putAll(cluster, 'us-1', ' one', locks);
    await play(cluster);
  });
}

async function move(cluster: TestCluster, name: string, placement: Placement): Promise<void> {
  const { namespace } = await cluster.node('eu-1').service.namespaces.put(name, { placement }, options);
  expect(namespace.placement).toEqual(placement);
}

async function moveBoth(cluster: TestCluster, placement: Placement): Promise<void> {
  for (const name of ['shop', 'locks']) {
    await move(cluster, name, placement);
    await untilStable(cluster);
  }
}

describe('a namespace whose placement changes', () => {
  it('moves to other regions, and leaves nothing behind', () =>
    withNamespaces({ us: 1, eu: 1 }, async (cluster) => {
      await cluster.node('us-1').service.keyValues.delete('shop', 'key-1', undefined, options);
      await moveBoth(cluster, { ap: 1 });
      for (const name of ['shop', 'locks'])
        expect([heldAt(cluster, 'us-1', name), heldAt(cluster, 'eu-1', name)]).toEqual([0, 0]);
      expect(await cluster.get('us-1', 'key-1', shop)).toEqual([]);
      await cluster.put('eu-1', 'key-1', 'key-1 one', shop);
      await expectAll(cluster, ['us-1', 'ap-1'], ' one', shop);
      await expectAll(cluster, ['eu-1', 'ap-1'], ' one', { ...locks, level: 'strong' });
      await putAll(cluster, 'us-1', ' two', locks);
      for (const node of ['us-1', 'eu-1']) cluster.crash(node);
      await expectAll(cluster, ['ap-1'], ' two', { ...locks, level: 'strong' });
    }));

  it('is served in every phase, and keeps what is written', () =>
    withNamespaces({ us: 1 }, async (cluster) => {
      await move(cluster, 'shop', { eu: 1, ap: 1 });
      for (const phase of ['announced', 'copying', 'both', 'rewriting', 'switched', 'cleaning']) {
        await untilPhase(cluster, phase);
        await cluster.node('us-1').service.layout.steer('pause', options);
        await putAll(cluster, 'eu-1', ` ${phase}`, shop);
        await expectAll(cluster, ['us-1', 'eu-1', 'ap-1'], ` ${phase}`, { ...shop, level: 'quorum' });
        await cluster.node('us-1').service.layout.steer('resume', options);
      }
      await untilStable(cluster);
      expect(heldAt(cluster, 'us-1', 'shop')).toBe(0);
      await expectAll(cluster, ['us-1', 'eu-1', 'ap-1'], ' cleaning', shop);
    }));

  it.each(['announced', 'copying', 'both', 'rewriting', 'switched'])(
    'goes back if that is cancelled while it is %s',
    (phase) =>
      withNamespaces({ us: 1, eu: 1 }, async (cluster) => {
        await move(cluster, 'locks', { eu: 1, ap: 1 });
        await untilPhase(cluster, phase);
        await putAll(cluster, 'ap-1', ' two', locks);
        await cluster.node('ap-1').service.layout.steer('cancel', options);
        await untilStable(cluster);
        expect((await cluster.node('ap-1').service.namespaces.find('locks', options)).placement).toEqual({
          us: 1,
          eu: 1,
        });
        expect(heldAt(cluster, 'ap-1', 'locks')).toBe(0);
        cluster.crash('ap-1');
        await expectAll(cluster, ['us-1', 'eu-1'], ' two', { ...locks, level: 'strong' });
      }),
  );

  it('keeps its placement when nodes restart, and when the layout changes', () =>
    withNamespaces({ us: 1 }, async (cluster) => {
      await moveBoth(cluster, { eu: 1 });
      for (const node of ['us-1', 'eu-1', 'ap-1']) cluster.crash(node);
      for (const node of ['us-1', 'eu-1', 'ap-1']) await cluster.start(node);
      await cluster.settle();
      await expectAll(cluster, ['us-1'], ' one', shop);
      await changeTo(cluster, { us: 1, eu: 2, ap: 1 });
      expect([heldAt(cluster, 'us-1', 'shop'), heldAt(cluster, 'ap-1', 'locks')]).toEqual([0, 0]);
      expect(heldAt(cluster, 'eu-2', 'shop')).toBeGreaterThan(30);
      await expectAll(cluster, ['us-1', 'eu-2'], ' one', locks);
      // The only copies are where it has moved to.
      const next = await startNew(cluster, layoutOf({ us: 1, ap: 1 }).regions);
      const { version } = await cluster.node('us-1').service.layout.agreed(options);
      expect(await codeOf(cluster.node('us-1').applyLayout(next, version, options))).toBe('LAYOUT_CONFLICT');
    }));

  it('can be the one that was everywhere, which then gets no replica in a new region', () =>
    withNamespaces({ us: 1 }, async (cluster) => {
      await putAll(cluster, 'us-1', ' one');
      await move(cluster, 'default', { us: 1, eu: 1 });
      await untilStable(cluster);
      await changeTo(cluster, { us: 1, eu: 1, ap: 1, af: 1 });
      expect([heldAt(cluster, 'ap-1'), heldAt(cluster, 'af-1')]).toEqual([0, 0]);
      await expectAll(cluster, ['ap-1', 'af-1'], ' one');
      await move(cluster, 'default', 'all');
      await untilStable(cluster);
      expect([heldAt(cluster, 'ap-1'), heldAt(cluster, 'af-1')]).toEqual([100, 100]);
    }));

  it('is forgotten by the layout once it was removed', () =>
    withNamespaces({ us: 1 }, async (cluster) => {
      await moveBoth(cluster, { eu: 1 });
      await cluster.node('us-1').service.drops.purge('shop', options);
      await move(cluster, 'locks', { ap: 1 });
      await untilStable(cluster);
      const row = await cluster.node('us-1').service.layout.agreed(options);
      expect(row).toMatchObject({ running: { placements: { after: { 'locks.1': { ap: 1 } } } } });
      expect(JSON.stringify(row)).not.toContain('shop.1');
    }));

  it('waits for its turn, and stays as it is if it has the placement already', () =>
    withNamespaces({ us: 1 }, async (cluster) => {
      const { version } = await cluster.node('us-1').service.layout.agreed(options);
      await move(cluster, 'shop', { us: 1, eu: 0 } as Placement).catch(() => undefined);
      expect((await cluster.node('us-1').service.layout.agreed(options)).version).toBe(version);
      await beginChange(cluster, layoutOf({ us: 2, eu: 1, ap: 1 }).regions);
      const change = { placement: { eu: 1 }, defaultTtlSeconds: 60 };
      expect(await codeOf(cluster.node('us-1').service.namespaces.put('shop', change, options))).toBe(
        'LAYOUT_CONFLICT',
      );
      expect((await cluster.node('us-1').service.namespaces.find('shop', options)).defaultTtlSeconds).toBeNull();
      await untilStable(cluster);
      await cluster.node('us-1').service.namespaces.put('shop', change, options);
      expect(await cluster.node('us-1').service.namespaces.find('shop', options)).toMatchObject({
        ...change,
        movingFrom: { us: 1 },
      });
      await untilStable(cluster);
      await expectAll(cluster, ['eu-1'], ' one', shop);
    }));
});
