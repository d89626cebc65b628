import type { RegionName, StoreName } from '@meridian/core/base/ids';
import type { PlacedRegion } from '@meridian/core/cluster/placement/layout';
import { describe, expect, it } from 'vitest';
import { Operator } from '../../../../../test/simulation/changes/operator.ts';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';

const KEYS = 40;

function regionOf(name: string, stores: readonly (readonly [name: string, joined: number])[]): PlacedRegion {
  const region = name as RegionName;
  return {
    name: region,
    stores: stores.map(([store, joined]) => ({ name: store as StoreName, region, capacity: 1, joined })),
  };
}

const present = ['us', 'eu', 'ap'].map((name) => regionOf(name, [[`${name}-1`, 1]]));
const grown = [
  regionOf('us', [
    ['us-1', 1],
    ['us-2', 2],
  ]),
  ...present.slice(1),
];

describe('the plan of a layout', () => {
  it('says what a further store gets, from what this node holds', { tags: 'ci' }, async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      for (let at = 0; at < KEYS; at++) await cluster.put('us-1', `key-${at}`, 'value');
      await cluster.settle();
      const plan = await cluster.node('eu-1').service.layout.plan(grown, optionsOf());
      expect(plan).toMatchObject({
        version: 1,
        measuredAt: 'eu-1',
        moves: [{ from: { store: 'us-1' }, to: { store: 'us-2' }, partitions: 512, keys: KEYS / 2 }],
        regions: [{ name: 'us', before: { stores: [{ keys: KEYS }] } }, {}, {}],
        uncounted: [],
      });
      expect(plan.moves[0]?.bytes).toBeGreaterThan(KEYS);
      expect(await cluster.node('eu-1').service.layout.plan(undefined, optionsOf())).toMatchObject({
        moves: [],
        thinner: [],
      });
      expect(await cluster.node('eu-1').service.layout.agreed(optionsOf())).toMatchObject({ version: 1 });
    });
  });

  it('leaves out old copies of keys that moved to another store', async () => {
    const operator = new Operator({ us: 1 });
    const { cluster } = operator;
    await operator.play({ us: 1 }, async () => {
      for (let at = 0; at < KEYS; at++) await cluster.put('us-1', `key-${at}`, 'value');
      await operator.leaveOldCopies({ add: 'us-2' });
      const { regions } = await cluster.node('us-1').service.layout.plan(undefined, optionsOf());
      const held = KEYS / 2;
      for (const { keys } of regions[0]?.before?.stores ?? []) expect(Math.abs(keys - held)).toBeLessThan(held / 2);
      expect(regions[0]?.before?.stores).toHaveLength(2);
    });
  });

  it('is rejected for a layout that cannot be, or would lose data', async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      const rejection = (regions: readonly PlacedRegion[]) =>
        cluster
          .node('us-1')
          .service.layout.plan(regions, optionsOf())
          .then(String, (error: { code: string; message: string }) => `${error.code}: ${error.message}`);
      await cluster.node('us-1').service.namespaces.put('local', { placement: { ap: 1 } }, optionsOf());
      expect(await rejection([...present, regionOf('us', [['us-9', 1]])])).toMatch(/^INVALID_BODY: Two regions/);
      expect(await rejection(present.slice(0, 2))).toMatch(/^LAYOUT_CONFLICT: The only copy of keys in local is/);
      const unversioned = regionOf('us', [
        ['us-1', 1],
        ['us-2', 1],
      ]);
      expect(await rejection([unversioned, ...present.slice(1)])).toBe(
        'LAYOUT_CONFLICT: The store us-2 is new: give it "joined: 2" in the cluster file, so that it joins the existing cluster in that layout version.',
      );
    });
  });

  it('is made while the file of a node differs from the agreed layout', async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      cluster.changeClusterFile((region) => ({
        ...region,
        stores: region.stores.map((store) => ({ ...store, capacity: 2 })),
      }));
      cluster.crash('eu-1');
      await cluster.start('eu-1');
      await cluster.settle();
      for (const node of ['us-1', 'eu-1'])
        expect(await codeOf(cluster.node(node).service.layout.plan(undefined, optionsOf()))).toBe('no error');
    });
  });
});
