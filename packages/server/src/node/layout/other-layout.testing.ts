import { withPrivateFields } from '../../../../../test/simulation/ending/private-fields.ts';
import type { TestCluster } from '../cluster.testing.ts';
import type { NodeComponents } from '../wiring/connect-components.ts';

/** Makes a running node place keys differently, like one that has yet to learn the agreed layout. It never does. */
export function placeKeysDifferently(cluster: TestCluster, node: string): void {
  const regions = cluster.simulated.layout.regions.map((region) => ({
    ...region,
    stores: region.stores.map((store) => ({ ...store, capacity: 2 })),
  }));
  withPrivateFields((read) => read(cluster.node(node), '#components') as NodeComponents).layout.first.adopt(regions);
}
