// Keeps a listing from relying on stores that lack rows (`store/losses/lacking-stores.ts`).

import { MeridianError } from '@meridian/core/base/errors';
import type { StoreName } from '@meridian/core/base/ids';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import type { NodeContext } from '../../store/context.ts';
import {
  isWhole,
  type LackingStoresContext,
  refillAdvice,
  storesLackingRows,
} from '../../store/losses/lacking-stores.ts';

type Dependencies = LackingStoresContext & Pick<NodeContext, 'catalog'>;
type ReplicaList = readonly Replica[];

/** The replica lists for which the stores in `read` include one that lacks rows, and no whole one. */
export function listsWithoutWholeSource(
  context: Dependencies,
  lists: readonly ReplicaList[],
  read: Pick<ReadonlySet<StoreName>, 'has'>,
): readonly ReplicaList[] {
  const lacking = storesLackingRows(context);
  if (lacking.length === 0) return [];
  return lists.filter((list) => {
    const sources = list.filter(({ store }) => read.has(store));
    return (
      sources.some(({ store }) => lacking.includes(store)) &&
      !sources.some(({ store }) => isWhole(context, lacking, store))
    );
  });
}

/**
 * Returns REPLICA_UNAVAILABLE if a listing from the stores in `read` may miss keys that another replica has. A listing
 * from all replicas is not rejected even if none is whole, because it is the only way to save the remaining keys.
 */
export function findLostRowsError(
  context: Dependencies,
  lists: readonly ReplicaList[],
  read: Pick<ReadonlySet<StoreName>, 'has'>,
): MeridianError | undefined {
  for (const list of listsWithoutWholeSource(context, lists, read)) {
    const names = list.map(({ store }) => store);
    const missing = names.filter((name) => !read.has(name) && !context.catalog.layout.isRetiredAndAway(name));
    if (missing.length === 0) continue;
    const stores = storesLackingRows(context).filter((name) => names.includes(name));
    return new MeridianError(
      'REPLICA_UNAVAILABLE',
      `The keys cannot be listed until ${missing.join(' or ')} responds, because ${refillAdvice(stores)}`,
      { stores, missing },
    );
  }
  return undefined;
}
