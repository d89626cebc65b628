// The other suites send all requests to one node. These send them to all nodes of a healthy region at the same moment.

import { onCluster, optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import { describe, expect, it } from 'vitest';
import { withZones } from '../simulation/cluster/layouts.ts';

const NODES = ['us-1', 'us-2', 'us-3'];

describe.each(['eventual', 'strong'] as const)('in three zones, in the mode %s', (mode) => {
  const level = mode;

  const inRegion = (play: (cluster: TestCluster) => Promise<void>) =>
    onCluster(
      { us: NODES.length },
      async (cluster) => {
        await cluster.node('us-1').service.namespaces.put('shop', { mode }, optionsOf());
        await cluster.settle();
        await play(cluster);
      },
      ({ simulated }) => {
        simulated.layout = withZones(simulated.layout, 'us', ['a', 'b', 'c']);
      },
    );

  it('increments at all nodes return different sums', () =>
    inRegion(async (cluster) => {
      const increment = (node: string) =>
        cluster.node(node).service.keyValues.edit('shop', 'n', { kind: 'increment', by: 1 }, optionsOf({ level }));
      const sums = (await Promise.all(NODES.map(increment))).map(({ counter }) => Number(counter));
      await cluster.settle();
      for (const node of NODES) expect(await cluster.get(node, 'n', { in: 'shop', level })).toEqual(['3']);
      expect(sums.toSorted((one, other) => one - other)).toEqual([1, 2, 3]);
    }));

  it('puts at all nodes leave one value', () =>
    inRegion(async (cluster) => {
      await Promise.all(NODES.map((node) => cluster.put(node, 'cart', node, { in: 'shop', level })));
      await cluster.settle();
      const values = await cluster.get('us-1', 'cart', { in: 'shop', level });
      expect(NODES).toContain(values[0]);
      expect(values).toHaveLength(1);
    }));
});
