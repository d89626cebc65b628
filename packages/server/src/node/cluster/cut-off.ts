import type { RegionName } from '@meridian/core/base/ids';
import { SUSPECT_MS } from '../runtime/limits.ts';
import type { Peer } from './peer.ts';
import type { Peers } from './peers.ts';

/**
 * Whether this node is probably on the minority side of a network partition within its region, so that the region's clients are
 * better served on the other side. A simultaneous failure of the other nodes is indistinguishable from this.
 */
export function isCutOff(peers: Peers, region: RegionName): boolean {
  const all = [...peers.all()].filter((peer) => !peers.isRetired(peer));
  const reached = all.filter((peer) => peers.isResponding(peer));
  if (reached.some((peer) => peer.region !== region)) return false;
  // `beyond` holds the peers on the other side of the partition, and `here` counts the nodes on this side.
  const beyond = all.filter((peer) => !reached.includes(peer) && !hadGoneBefore(peers, peer));
  // Nodes that share this node's database cannot serve anything that this node cannot.
  if (beyond.every((peer) => peers.sharesStore(peer))) return false;
  const here = reached.length + 1;
  return beyond.length > here && beyond.filter((peer) => peer.region === region).length >= here;
}

/**
 * Whether an unreachable peer was probably down before the network partition, and so is not on its other side. That is
 * so if the peer had announced its shutdown, or if a *witness*, a node that became unreachable later, had also lost
 * contact with it. Pings report lost contact only for whole stores, so for a node of a shared store it is enough that
 * the witness became unreachable later.
 */
function hadGoneBefore(peers: Peers, peer: Peer): boolean {
  const { isLeaving, receivedAtMs, storeName } = peer;
  const isShared = peers.sharesStore(peer) || peers.nodesOf(storeName).length > 1;
  const isWitness = (other: Peer): boolean =>
    !peers.isResponding(other) &&
    other.receivedAtMs - receivedAtMs > SUSPECT_MS &&
    (other.layout?.unreachable.includes(storeName) === true || isShared);
  return isLeaving || [...peers.all()].some(isWitness);
}
