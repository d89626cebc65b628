import { expect, it } from 'vitest';
import { layoutOf, onCluster } from '../../cluster.testing.ts';
import { beginChange, untilStable } from './changing-cluster.testing.ts';

it('hands registers over to a new region across links with a round trip of 600 ms', () =>
  onCluster({ us: 1 }, async (cluster) => {
    await beginChange(cluster, layoutOf({ us: 1, eu: 1 }).regions);
    cluster.simulated.network.delayMs = () => 300;
    await untilStable(cluster);
    expect(cluster.node('eu-1').metrics().layout.phase).toBe('stable');
  }));
