// Writes that a replica has missed, and must still get.

import { deepStrictEqual } from 'node:assert';
import { onCluster, optionsOf, THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, isolate, withoutStream } from './staging.testing.ts';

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

/** A node without a replica forwards two puts of one client. An increment that the first has missed must be added to the second. */
export function forwardedPutKeepsIncrementThatItHasMissed(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const keyValuesAt = (node: string) => cluster.node(node).service.keyValues;
    const steps = Buffer.from('{"n":1}');
    const count = () => keyValuesAt('us-1').edit('west', 'key', { kind: 'increment-fields', steps }, optionsOf());
    const put = (n: number, context?: string) => {
      const value = { body: Buffer.from(`{"n":${n}}`), contentType: 'application/json' };
      return keyValuesAt('ap-1').put('west', 'key', value, context, optionsOf());
    };
    await createNamespace(cluster, 'west', { placement: { us: 1, eu: 1 } });
    await count();
    cluster.split('ap-1', 'us-1');
    await cluster.settle();
    cluster.passes = withoutStream('us-1', 'eu-1');
    await count();
    const { head } = await put(10);
    cluster.passes = () => true;
    await cluster.settle();
    await put(20, head.context);
    deepStrictEqual(await cluster.get('eu-1', 'key', { in: 'west' }), ['{"n":21}'], 'an increment makes a conflict');
  });
}
