import type { RegionName } from '@meridian/core/base/ids';
import { PEER_TIMEOUT_MS } from '../runtime/limits.ts';
import type { Peer } from './peer.ts';
import type { Peers } from './peers.ts';

/**
 * Whether this node is probably on the minority side of a network partition within its region, so that the region's clients are
 * better served on the other side. A simultaneous failure of the other nodes is indistinguishable from this.
 */
export function isCutOff(peers: Peers, region: RegionName): boolean {
  const all = [...peers.all()].filter((peer) => !peers.isRetired(peer));
  const respondingPeers = all.filter((peer) => peers.isResponding(peer));
  if (respondingPeers.some((peer) => peer.region !== region)) return false;
  const peersOnOtherSide = all.filter((peer) => !respondingPeers.includes(peer) && !hadGoneBefore(peers, peer));
  // Nodes that share this node's database cannot serve anything that this node cannot.
  if (peersOnOtherSide.every((peer) => peers.sharesStore(peer))) return false;
  const nodeCountOnThisSide = respondingPeers.length + 1;
  return (
    peersOnOtherSide.length > nodeCountOnThisSide &&
    peersOnOtherSide.filter((peer) => peer.region === region).length >= nodeCountOnThisSide
  );
}

/**
 * Whether an unreachable peer was probably down before the network partition, and so is not on its other side. Either
 * it announced its shutdown, or there is a *witness*: A fell silent, B reported that it could not reach A either, and
 * only later did B fall silent. Pings report only whole stores as unreachable, so if A is a node of a shared store,
 * B's report is not required.
 */
function hadGoneBefore(peers: Peers, peer: Peer): boolean {
  const { isShuttingDown, receivedAtMs, storeName } = peer;
  const isShared = peers.sharesStore(peer) || peers.nodesOf(storeName).length > 1;
  const isWitness = (other: Peer): boolean =>
    !peers.isResponding(other) &&
    other.receivedAtMs - receivedAtMs > PEER_TIMEOUT_MS &&
    (other.layout?.unreachable.includes(storeName) === true || isShared);
  return isShuttingDown || [...peers.all()].some(isWitness);
}
