import { MeridianError } from '@meridian/core/base/errors';
import type { StoreName } from '@meridian/core/base/ids';
import type { Peer } from '../../cluster/peer.ts';
import type { NodeContext } from '../../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'peers' | 'self'>;

/**
 * Returns a live node for each of `stores`, skipping this node's own store and retired stores (those declared lost).
 * @throws REPLICA_UNAVAILABLE if one of them cannot be reached or is being bootstrapped
 */
export function requireLivePeers({ peers, self, catalog }: Dependencies, stores: Iterable<StoreName>): readonly Peer[] {
  const requiredStores = [...stores].filter((name) => name !== self.store && !catalog.layout.isRetiredAndAway(name));
  return requiredStores.map((name) => {
    const peer = peers.bestNodeOfStore(name);
    if (!peer || !peers.isLive(peer) || !peer.isBootstrapped)
      throw new MeridianError(
        'REPLICA_UNAVAILABLE',
        `The store ${name} cannot be reached, or is bootstrapping. Check it with "meridian status".`,
      );
    return peer;
  });
}
