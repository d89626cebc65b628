import type { RegionName } from '@meridian/core/base/ids';
import { SUSPECT_MS } from '../runtime/limits.ts';
import type { Peer } from './peer.ts';
import type { Peers } from './peers.ts';

/**
 * Whether this node is probably on the smaller side of a split within its region, so that the region's clients fare better on the other
 * side. Nodes that have all failed at the same moment look the same from here.
 */
export function isCutOff(peers: Peers, region: RegionName): boolean {
  const all = [...peers.all()].filter((peer) => !peers.isRetired(peer));
  const reached = all.filter((peer) => peers.isResponding(peer));
  if (reached.some((peer) => peer.region !== region)) return false;
  const beyond = all.filter((peer) => !reached.includes(peer) && !hadGoneBefore(peers, peer));
  // The nodes of this node's own database can serve nothing that it cannot.
  if (beyond.every((peer) => peers.sharesStore(peer))) return false;
  const here = reached.length + 1;
  return beyond.length > here && beyond.filter((peer) => peer.region === region).length >= here;
}

/** Whether a lost peer has said that it stops, or a node that was lost later had lost it too. Pings say that only of whole stores. */
function hadGoneBefore(peers: Peers, peer: Peer): boolean {
  const { isLeaving, receivedAtMs, storeName } = peer;
  const isShared = peers.sharesStore(peer) || peers.nodesOf(storeName).length > 1;
  const isWitness = (other: Peer): boolean =>
    !peers.isResponding(other) &&
    other.receivedAtMs - receivedAtMs > SUSPECT_MS &&
    (other.layout?.unreachable.includes(storeName) === true || isShared);
  return isLeaving || [...peers.all()].some(isWitness);
}
