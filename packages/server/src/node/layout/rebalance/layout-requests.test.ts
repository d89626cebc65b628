import { describe, expect, it } from 'vitest';
import {
  codeOf,
  layoutOf,
  onCluster,
  optionsOf,
  type Regions,
  type TestCluster,
  withOldDefaults,
} from '../../cluster.testing.ts';
import type { RequestedRegion } from '../../service/layout.ts';
import { startNew } from './changing-cluster.testing.ts';

const THREE = { us: 1, eu: 1, ap: 1 };
const FOUR = { ...THREE, af: 1 };
const OPTIONS = optionsOf({ timeoutMs: 5_000 });

/** With an address for each node. New stores say that they are new, and nothing else about the history. */
function regionsOf(regions: Regions): readonly RequestedRegion[] {
  const known = layoutOf(THREE).regions.flatMap(({ stores }) => stores.map(({ name }) => name));
  return layoutOf(regions).regions.map((region) => ({
    ...region,
    stores: region.stores.map((store) => (known.includes(store.name) ? store : { ...store, joined: 2 })),
    nodes: region.nodes.map((node) => ({ ...node, http: `${node.name}:80`, peer: `${node.name}:81` })),
  }));
}

async function changeTo(cluster: TestCluster, regions: readonly RequestedRegion[], more = 0) {
  const { version } = await cluster.node('us-1').service.layout.agreed(OPTIONS);
  return cluster.node('us-1').service.layout.change(regions, version + more, OPTIONS);
}

async function untilStable(cluster: TestCluster): Promise<void> {
  while (cluster.node('us-1').service.layout.status().phase !== 'stable') await cluster.time.sleep(250);
}

function rejectionOf(changing: Promise<unknown>): Promise<string> {
  return changing.then(String, (error: { code: string; message: string }) => `${error.code}: ${error.message}`);
}

describe('a request for another layout', () => {
  it('says how far the change is, and waits by name for a node that was not started', () =>
    onCluster(THREE, async (cluster) => {
      expect(cluster.node('us-1').service.layout.status()).toMatchObject({ phase: 'stable', step: 0, waitingFor: [] });
      expect(await changeTo(cluster, regionsOf(FOUR))).toMatchObject({ phase: 'announced', step: 1, steps: 6 });
      await cluster.time.sleep(10_000);
      const waiting = { phase: 'announced', waitingFor: [{ store: 'af-1', reachable: false }] };
      expect(cluster.node('eu-1').service.layout.status()).toMatchObject(waiting);
      expect(await cluster.node('eu-1').service.status.health()).toMatchObject({ layout: waiting });
      expect(await rejectionOf(changeTo(cluster, regionsOf(THREE)))).toMatch(
        /^LAYOUT_CONFLICT: The layout is changing/,
      );
      const south = { placement: { af: 1 } };
      expect(await codeOf(cluster.node('us-1').service.namespaces.put('south', south, OPTIONS))).toBe(
        'NAMESPACE_CONFLICT',
      );
      expect(await cluster.node('eu-1').service.layout.steer('cancel', OPTIONS)).toMatchObject({ isCancelled: true });
    }));

  it('counts what the stores get', { tags: 'ci' }, () =>
    onCluster(
      { us: 3 },
      async (cluster) => {
        for (let at = 0; at < 300; at++) await cluster.put('us-1', `key-${at}`, 'value');
        await cluster.settle();
        const begun = await changeTo(cluster, regionsOf({ us: 2 }));
        expect(begun).toMatchObject({ phase: 'announced', copied: { keys: 0, bytes: 0 } });
        while (cluster.node('us-1').service.layout.status().phase !== 'both') await cluster.time.sleep(250);
        const { copied, planned } = cluster.node('us-2').service.layout.status();
        const moved = [...cluster.disk('us-3').durableKeys()].filter((key) => key.startsWith('default.1\0')).length;
        expect([copied.keys, copied.bytes > moved]).toEqual([moved, true]);
        expect(Math.abs((planned?.keys ?? 0) - moved)).toBeLessThan(moved / 2);
      },
      withOldDefaults,
    ),
  );

  it('counts what a new store gets', () =>
    onCluster(THREE, async (cluster) => {
      for (let at = 0; at < 60; at++) await cluster.put('us-1', `key-${at}`, 'value');
      await startNew(cluster, layoutOf(FOUR).regions);
      await changeTo(cluster, regionsOf(FOUR));
      while (cluster.node('us-1').service.layout.status().phase !== 'switched') await cluster.time.sleep(250);
      // The definition of `default` is copied too.
      expect(cluster.node('us-1').service.layout.status().copied.keys).toBe(61);
    }));

  it('may follow right after another one', { tags: 'ci' }, () =>
    onCluster(THREE, async (cluster) => {
      await changeTo(cluster, regionsOf({ us: 1, eu: 1 }));
      while (cluster.node('us-1').service.layout.status().phase !== 'stable') await cluster.time.sleep(1);
      expect(await changeTo(cluster, regionsOf({ us: 1 }))).toMatchObject({ phase: 'announced' });
    }),
  );

  it('evens out the stores of a region if it names none', { tags: 'ci' }, () =>
    onCluster({ us: 6 }, async (cluster) => {
      const us = cluster.node('us-1');
      await us.service.namespaces.put('shop', { placement: { us: 2 } }, OPTIONS);
      await Promise.all(
        Array.from({ length: 200 }, (_none, at) => cluster.put('us-1', `key-${at}`, 'value', { in: 'shop' })),
      );
      await cluster.settle();
      const off = (stores: readonly { readonly bytes: number }[] = []): number => {
        const mean = stores.reduce((sum, { bytes }) => sum + bytes, 0) / stores.length;
        return Math.max(...stores.map(({ bytes }) => Math.abs(bytes / mean - 1)));
      };
      const plan = await us.service.layout.plan(undefined, OPTIONS);
      const [region] = plan.regions;
      expect(off(region?.before?.stores)).toBeGreaterThan(0.05);
      expect(off(region?.after?.stores)).toBeLessThanOrEqual(0.05);
      expect(await us.service.layout.change(undefined, plan.version, OPTIONS)).toMatchObject({ phase: 'announced' });
      await untilStable(cluster);
      // The keys are counted again.
      await cluster.time.sleep(30_000);
      const again = await us.service.layout.plan(undefined, OPTIONS);
      expect(again.moves).toEqual([]);
      expect(off(again.regions[0]?.before?.stores)).toBeLessThanOrEqual(0.05);
      expect(await us.service.layout.change(undefined, again.version, OPTIONS)).toMatchObject({ phase: 'stable' });
      // Evening out gave all stores another capacity, so none is older than the others.
      cluster.wipe('us-2');
      await cluster.start('us-2');
      await cluster.settle();
      expect(await cluster.node('us-2').service.status.health()).toMatchObject({ store: { isFilled: true } });
    }),
  );

  it('is rejected if it would lose data, and after a later change', () =>
    onCluster(FOUR, async (cluster) => {
      // The cluster began with all four, so their history is short.
      const present = layoutOf(FOUR).regions;
      await cluster.node('us-1').service.namespaces.put('south', { placement: { af: 1 } }, OPTIONS);
      expect(await rejectionOf(changeTo(cluster, present.slice(0, 3)))).toBe(
        'LAYOUT_CONFLICT: The only copy of keys in south is on stores that the new layout leaves out: af-1 in af. Keep those stores, or first move the data to a namespace with replicas elsewhere.',
      );
      const moved = present.map((region) => ({ ...region, latitude: 1 }));
      expect(await rejectionOf(changeTo(cluster, moved, 1))).toMatch(/^LAYOUT_CONFLICT: The layout has changed since/);
      expect(cluster.node('us-1').service.layout.status().phase).toBe('stable');
    }));

  it('is rejected if a new store has the name of one that was retired', () =>
    onCluster(THREE, async (cluster) => {
      cluster.crash('ap-1');
      await cluster.settle();
      await cluster.node('us-1').service.layout.retire('ap-1', OPTIONS);
      await changeTo(cluster, regionsOf({ us: 1, eu: 1 }));
      await untilStable(cluster);
      const again = regionsOf(THREE).map((region) =>
        region.name === 'ap' ? { ...region, stores: region.stores.map((store) => ({ ...store, joined: 2 })) } : region,
      );
      expect(await rejectionOf(changeTo(cluster, again))).toBe(
        'LAYOUT_CONFLICT: The name ap-1 belongs to a retired store, and cannot be reused. Give the new store another name.',
      );
    }));

  it('keeps the nodes that it does not name, and needs one for each new store', () =>
    onCluster(THREE, async (cluster) => {
      const withoutNodes = regionsOf(FOUR).map(({ nodes: _nodes, ...region }) => region);
      expect(await rejectionOf(changeTo(cluster, withoutNodes))).toBe(
        'INVALID_BODY: The store af-1 has no node. Add one with its addresses to the nodes of af.',
      );
      await changeTo(cluster, withoutNodes.slice(0, 2));
      await untilStable(cluster);
      const { regions } = await cluster.node('us-1').service.layout.agreed(OPTIONS);
      expect(regions.map(({ nodes }) => nodes.map(({ name }) => name))).toEqual([['us-1'], ['eu-1']]);
    }));

  it.each([
    ['has the same address', { http: 'us-1:80', peer: 'us-1:81' }, /^INVALID_BODY: .* have the same address/],
    ['has the name of another', { name: 'us-1' }, /^INVALID_BODY: Two nodes have the name us-1/],
    ['has a store of another region', { store: 'us-1' }, /^INVALID_BODY: The store af-1 has no node/],
  ])('is rejected if a node %s', (_what, change, rejection) =>
    onCluster(THREE, async (cluster) => {
      const placed = regionsOf(FOUR).map((region) => ({
        ...region,
        nodes: region.nodes?.map((node) => ({
          ...node,
          ...(region.name === ('af' as string) ? change : {}),
        })),
      })) as unknown as readonly RequestedRegion[];
      expect(await rejectionOf(changeTo(cluster, placed))).toMatch(rejection);
    }),
  );
});
