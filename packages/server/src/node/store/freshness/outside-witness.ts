import type { Peer } from '../../cluster/peer.ts';
import type { NodeContext } from '../context.ts';

/**
 * A store learns from its peers whether its disk was rolled back to a snapshot. This returns whether, since it started,
 * the node has received a hello (a peer's first message) from a store that cannot have been rolled back with its own.
 * Not every peer qualifies, because the stores of one machine are restored from a snapshot together, and would confirm each
 * other's older disks. So this requires a store in another region or zone, or else a majority of all stores.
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
