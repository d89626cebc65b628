import type { Random } from '../../../../ports/random.ts';
import type { NodeContext } from '../../../store/context.ts';
import { KnownStores } from '../known-stores.ts';
import { ConfirmedKeys } from './confirmed-keys.ts';
import type { Grantor } from './grantor.ts';
import { Grants } from './grants.ts';
import { HeldLeases } from './held-leases.ts';
import { LeaseEnds } from './lease-ends.ts';
import { LeaseLists } from './lease-lists.ts';
import { LeaseView } from './lease-view.ts';
import { SharedGrants } from './shared-grants.ts';

type Dependencies = Pick<
  NodeContext,
  | 'cacheLimits'
  | 'calls'
  | 'catalog'
  | 'clock'
  | 'hashes'
  | 'localStore'
  | 'log'
  | 'peers'
  | 'self'
  | 'sleeps'
  | 'status'
  | 'store'
>;

/**
 * Builds the read leases that this store grants and holds, and its list of the other stores' ids. They are
 * built together because they depend on each other: a lease is valid only among the ids that its grantor
 * knew, and a new id counts only once the earlier leases have expired.
 */
export function buildLeases(context: Dependencies, random: Random) {
  const knownStores = new KnownStores(context.store, context.peers, (id, write) => {
    if (write) heldLeases.drop();
    return grants.meet(id, write);
  });
  const view = new LeaseView(context, knownStores);
  const grants: Grantor = new (context.store.shared ? SharedGrants : Grants)(context, view, random);
  const leaseLists = new LeaseLists(context.clock, grants, random);
  const heldLeases = new HeldLeases(context, view, random);
  const confirmed = new ConfirmedKeys(context, heldLeases);
  return { knownStores, grants, leaseLists, heldLeases, confirmed, leaseEnds: new LeaseEnds(context, grants) };
}
