import { storeNameOf } from '@meridian/core/base/ids';
import type { LeaseHolders } from '../../../service/status.ts';
import type { NodeContext } from '../../../store/context.ts';
import type { Grantor } from './grantor.ts';
import type { HeldLeases } from './held-leases.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'peers' | 'self'>;

/**
 * Lists the regions that hold read leases, as far as this store knows, for each namespace with the setting `localReads`. These are the
 * regions of the stores to which this store has granted a lease, plus this store's region if it holds a lease itself.
 */
export function listLeaseHolderRegions(
  { catalog, peers, self }: Dependencies,
  grants: Grantor,
  heldLeases: HeldLeases,
): readonly LeaseHolders[] {
  return catalog.all().flatMap(({ id, name, localReads }) => {
    if (localReads === undefined) return [];
    const holderRegions = grants
      .leaseHoldersIn(id)
      .flatMap((reader) => peers.bestNodeOfStore(storeNameOf(reader.id))?.region ?? []);
    const regions = [...new Set([...(heldLeases.unexpiredIn(id).length > 0 ? [self.region] : []), ...holderRegions])];
    // With `home`, a region's lease covers only the values that were written in that region.
    return localReads === 'home' ? { name, isAtHome: true, regions } : { name, regions };
  });
}
