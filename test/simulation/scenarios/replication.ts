// Writes that a replica has missed, and must still get.

import { deepStrictEqual } from 'node:assert';
import { onCluster, optionsOf, THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, isolate } from './staging.testing.ts';

/** A region misses a write, and is back only after the namespace was dropped. It must show the write once the namespace is restored. */
export function replicaCatchesUpWhileNamespaceIsDropped(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const { drops } = cluster.node('us-1').service;
    await createNamespace(cluster, 'orders', {});
    isolate(cluster, 'ap-1');
    await cluster.settle();
    await cluster.put('us-1', 'key', 'value', { in: 'orders' });
    await drops.drop('orders', optionsOf());
    cluster.heal();
    await cluster.settle();
    await drops.restore('orders', undefined, optionsOf());
    await cluster.settle();
    for (const node of ['us-1', 'eu-1', 'ap-1'])
      deepStrictEqual(await cluster.get(node, 'key', { in: 'orders' }), ['value'], `${node} lacks a restored key`);
  });
}

/** The last write of a lost node has replaced a value at only one other replica. A comparison must bring it to the third. */
export function comparisonFindsOlderValueOfSameKey(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.put('us-1', 'key', 'old');
    await cluster.settle();
    cluster.split('us-1', 'ap-1');
    await cluster.put('us-1', 'key', 'new', { level: 'quorum' });
    cluster.crash('us-1');
    await cluster.node('ap-1').service.storeComparison.compareRegions('eu', undefined, optionsOf());
    deepStrictEqual(await cluster.get('ap-1', 'key'), ['new'], 'the replicas differ after a comparison');
  });
}
