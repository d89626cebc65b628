// A namespace is dropped while one of its settings takes effect, and is restored later.

import { deepStrictEqual } from 'node:assert';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import { CHANGE_PHASES } from '@meridian/core/cluster/placement/layout-phases';
import { onCluster, optionsOf, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { createNamespace, isolate, LOCKS, unlessRejected, until } from './staging.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];

export async function namespaceIsDroppedInEachPhaseOfItsMove(): Promise<void> {
  for (const mode of ['eventual', 'strong'] as const)
    for (const phase of CHANGE_PHASES)
      await onCluster(THREE_REGIONS, async (cluster) => {
        const { drops, layout, namespaces } = cluster.node('us-1').service;
        const options = { in: 'shop', level: mode };
        await createNamespace(cluster, 'shop', { mode, placement: { us: 1 } });
        await cluster.put('us-1', 'order', 'paid', options);
        await namespaces.put('shop', { placement: { eu: 1, ap: 1 } as Placement }, optionsOf());
        await until(cluster, `the phase is ${phase}`, () => layout.status().phase === phase);
        await drops.drop('shop', optionsOf());
        await until(cluster, 'the move ends', () => layout.status().phase === 'stable');
        await drops.restore('shop', undefined, optionsOf());
        await cluster.settle();
        for (const node of NODES)
          deepStrictEqual(await cluster.get(node, 'order', options), ['paid'], `${mode}, ${phase}, at ${node}`);
      });
}

/** us-1 has read under a lease, and misses the drop, the restore and the end of local reads. */
export function leasesOutlastNoDrop(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const { drops, namespaces } = cluster.node('eu-1').service;
    const patient = { timeoutMs: 30_000 };
    await createNamespace(cluster, LOCKS.in, { mode: 'strong', localReads: 'all' });
    await cluster.put('eu-1', 'lock', 'old', LOCKS);
    for (let reads = 0; reads < 20; reads++, await cluster.time.sleep(200)) await cluster.get('us-1', 'lock', LOCKS);
    isolate(cluster, 'us-1');
    await drops.drop(LOCKS.in, optionsOf(patient));
    await drops.restore(LOCKS.in, undefined, optionsOf(patient));
    await namespaces.put(LOCKS.in, { localReads: 'none' }, optionsOf(patient));
    await cluster.put('eu-1', 'lock', 'new', { ...LOCKS, ...patient });
    deepStrictEqual((await unlessRejected(cluster.get('us-1', 'lock', LOCKS))) ?? ['new'], ['new']);
  });
}
