import type { Random } from '../../../../ports/random.ts';
import type { NodeContext } from '../../../store/context.ts';
import { KnownStores } from '../known-stores.ts';
import { ConfirmedKeys } from './confirmed-keys.ts';
import type { Grantor } from './grantor.ts';
import { Grants } from './grants.ts';
import { HeldLeases } from './held-leases.ts';
import { LeaseEligibility } from './lease-eligibility.ts';
import { LeaseLists } from './lease-lists.ts';
import { LeaseRevoker } from './lease-revoker.ts';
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
 * Builds the components that grant and hold read leases (which allow local reads of strong keys), and the list of the
 * other stores' ids. They depend on each other: when a peer's disk is replaced, the peer gets a new id, and has
 * forgotten the leases that it granted. So this store drops the leases that it holds, and lets those that it has
 * granted expire before the new id counts.
 */
export function buildLeases(context: Dependencies, random: Random) {
  const knownStores = new KnownStores(context.store, context.peers, (id, write) => {
    // `write` saves the peer's id, and is set only if the id is new.
    if (write) heldLeases.dropAll();
    return grants.admitStoreAfterLeasesExpire(id, write);
  });
  const view = new LeaseEligibility(context, knownStores);
  const grants: Grantor = new (context.store.shared ? SharedGrants : Grants)(context, view, random);
  const leaseLists = new LeaseLists(context.clock, grants, random);
  const heldLeases = new HeldLeases(context, view, random);
  const confirmed = new ConfirmedKeys(context, heldLeases);
  return { knownStores, grants, leaseLists, heldLeases, confirmed, leaseEnds: new LeaseRevoker(context, grants) };
}
