import type { StoreName } from '@meridian/core/base/ids';
import { filterByAnyPartition } from '@meridian/core/cluster/placement/by-placement';
import { PHASE_RULES } from '@meridian/core/cluster/placement/layout-phases';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { Partition } from '@meridian/core/cluster/placement/partition';
import type { NodeContext } from '../../store/context.ts';
import { type LackingStoresContext, storesLackingRows } from '../../store/losses/lacking-stores.ts';

type Dependencies = LackingStoresContext & Pick<NodeContext, 'catalog'>;

/**
 * The stores that must be refilled before the running layout change may advance. A store that lacks rows is one of them
 * if, for some keys:
 * - it is a new replica, or stays one while another replica goes. Reads would switch to it, and a whole copy be erased.
 * - it is an old replica, and no old replica is whole. A new replica would miss keys too, but pass for a whole one.
 * So a change that only takes keys away from the store, or adds replicas beside it, does not wait.
 */
export function findAwaitedRefills(context: Dependencies): readonly StoreName[] {
  const { catalog } = context;
  const running = catalog.layout.latest?.running;
  // A refill needs all other stores to be bootstrapped, and `copying` is the phase that waits for the new ones.
  if (!running || running.phase === 'stable' || running.phase === 'announced') return [];
  const lacking = storesLackingRows(context);
  const isCopyInUse = !running.isCancelled && PHASE_RULES[running.phase].deciding !== 'after';
  const isReliedOn = (store: StoreName, namespace: Namespace, partition: Partition): boolean => {
    const replicasOn = (side: 'before' | 'after'): readonly StoreName[] =>
      catalog
        .replicasOfPartition(namespace, partition, side)
        .flatMap((replica) => (catalog.layout.isRetiredAndAway(replica.store) ? [] : replica.store));
    const [before, after] = [replicasOn('before'), replicasOn('after')];
    const takesOver =
      after.includes(store) && (!before.includes(store) || before.some((name) => !after.includes(name)));
    const isOnlySource = before.includes(store) && before.every((name) => lacking.includes(name));
    return takesOver || (isCopyInUse && isOnlySource && after.some((name) => !before.includes(name)));
  };
  return lacking.filter(
    (store) =>
      filterByAnyPartition(catalog.retainedNamespaces(), (namespace, partition) =>
        isReliedOn(store, namespace, partition),
      ).length > 0,
  );
}
