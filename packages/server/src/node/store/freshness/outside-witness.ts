import type { Peer } from '../../cluster/peer.ts';
import type { NodeContext } from '../context.ts';

/**
 * A store learns from its peers whether its disk was rolled back to a snapshot. But two stores on one machine are
 * rolled back together, and each would confirm that the other is up to date. So an independent witness is needed.
 * Returns whether, since it started, this node has received a hello (a peer's first message) from a store in another
 * region or zone, or else from enough stores to form a majority with its own. A peer has a `storeId` after its hello.
 */
export function hasOutsideWitness({
  peers,
  placement,
  self,
}: Pick<NodeContext, 'peers' | 'placement' | 'self'>): boolean {
  const ownZone = placement.zoneOf(self.store);
  const isOutside = ({ region, storeName }: Peer): boolean =>
    region !== self.region || (ownZone !== undefined && (placement.zoneOf(storeName) ?? ownZone) !== ownZone);
  const others = peers.otherStores();
  let contactedStores = 1;
  for (const [, nodes] of others) {
    const peer = nodes.find(({ storeId }) => storeId !== undefined);
    if (peer && isOutside(peer)) return true;
    if (peer) contactedStores += 1;
  }
  return 2 * contactedStores > others.length + 1;
}
