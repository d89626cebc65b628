import { deepStrictEqual } from 'node:assert';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import { layoutOf, onCluster, optionsOf } from '@meridian/server/node/cluster.testing';
import { beginChange, withoutStore } from '@meridian/server/node/layout/rebalance/changing-cluster.testing';
import { createNamespace, deleteKey, KEYS, LOCKS, removeSoon, untilRemoved } from './staging.testing.ts';

const REGIONS = { us: 2, eu: 1, ap: 1 };
const OLD_KEYS = Array.from({ length: 20 }, (_none, at) => `old-${at}`);

/** The store that gains the keys has removed others with higher ballots, so the copies look like values that it has removed. */
export function storeThatGainsStrongKeysServesThemAll(): Promise<void> {
  return onCluster(
    REGIONS,
    async (cluster) => {
      const placement = { us: 1, eu: 1, ap: 1 } as object as Placement;
      await createNamespace(cluster, LOCKS.in, { mode: 'strong', placement });
      await Promise.all(OLD_KEYS.map((key) => cluster.put('us-1', key, 'x', LOCKS)));
      for (const key of KEYS) await cluster.put('us-1', key, 'x', LOCKS);
      for (const key of KEYS) await deleteKey(cluster, 'us-1', key, LOCKS.in);
      for (const key of KEYS) await untilRemoved(cluster, ['us-1', 'us-2'], key);
      await beginChange(cluster, withoutStore('us-2', layoutOf(REGIONS).regions));
      const node = cluster.node('us-1');
      const phases = new Set<string>();
      while (!phases.has('cleaning')) {
        const { phase } = node.layoutProgress;
        phases.add(phase);
        const range = { prefix: 'old-', limit: 1_000, withBodies: false, withConflicts: false };
        const { items } = await node.service.listing.list(LOCKS.in, range, optionsOf());
        deepStrictEqual(items.length, OLD_KEYS.length, `${items.length} keys are listed in the phase ${phase}`);
        const reads = OLD_KEYS.map((key) => cluster.get('us-1', key, { in: LOCKS.in }));
        deepStrictEqual(
          (await Promise.all(reads)).flat().length,
          reads.length,
          `keys are absent in the phase ${phase}`,
        );
        await cluster.time.sleep(500);
      }
    },
    removeSoon,
  );
}
