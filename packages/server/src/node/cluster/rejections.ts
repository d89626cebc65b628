import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import type { ConnectionRejection } from '../../ports/transport.ts';
import type { Peer } from './peer.ts';
import type { Peers } from './peers.ts';

/**
 * Tracks the peers that reject this node's connections, and infers whether this node is at fault. Two
 * incompatible nodes reject each other, so a single rejection does not show which of them is wrong. A peer that
 * is merely silent is no evidence against this node, because a region that is cut off must keep serving.
 * Only *persistent* rejections are evidence: this node is not in the peer's layout, or their settings are incompatible.
 */
export class Rejections {
  readonly #peers: Peers;
  /** Each peer's last persistent rejection since it was last connected. Unlike `Peer.rejection`, it is kept while that peer is down. */
  readonly #remembered = new Map<Peer, ConnectionRejection>();
  /** The peers that have rejected this node as a *stranger*, a node that is not in their layout, and not greeted it since. */
  readonly #strangerTo = new Set<Peer>();

  constructor(peers: Peers) {
    this.#peers = peers;
  }

  /** Records a peer's rejection. `rejection` is `undefined` if the peer has stopped rejecting this node, or cannot be reached. */
  record(peer: Peer, rejection: ConnectionRejection | undefined): void {
    peer.rejection = rejection;
    if (isPersistent(rejection)) this.#remembered.set(peer, rejection);
    if (rejection?.isNotInPeerLayout) this.#strangerTo.add(peer);
  }

  /** Only a hello or a ping shows that a peer has this node in its layout. It also connects to tell a node that it has left. */
  onGreeted(peer: Peer): void {
    if (this.#strangerTo.size > 0 && (this.#strangerTo.has(peer) || this.isAdmitted)) this.#strangerTo.clear();
  }

  /** Whether this store and the connected stores that have greeted this node are a majority. */
  get isAdmitted(): boolean {
    const others = this.#peers.otherStores();
    return 1 + others.filter(([, nodes]) => nodes.some(this.#hasGreeted)).length >= majoritySize(1 + others.length);
  }

  /**
   * Whether the cluster seems to have removed this node. This is never saved, because it may be the peers that have an
   * old layout. Nodes that were removed together still greet each other, so one hello is no proof of the opposite.
   */
  get isStranger(): boolean {
    return this.#strangerTo.size > 0 && this.#strangerTo.size > [...this.#peers.all()].filter(this.#hasGreeted).length;
  }

  readonly #hasGreeted = (peer: Peer): boolean =>
    peer.isUp && peer.storeId !== undefined && !this.#strangerTo.has(peer);

  /** Call this when a peer has connected, or has left the layout. */
  forget(peer: Peer): void {
    this.#remembered.delete(peer);
  }

  /**
   * Whether this node is probably at fault. That requires more rejecting peers than connected peers. If they reject it
   * as a stranger, that is enough. If they reject its settings, one of these must also be true:
   * - The rejecting peers are a majority of all nodes.
   * - No peer has completed a handshake since this node started (`hasAnyHello`), so none has accepted its settings.
   */
  get isRejected(): boolean {
    const all = [...this.#peers.all()];
    const connectedCount = all.filter(({ isUp }) => isUp).length;
    const rejections = all.flatMap(({ isUp, rejection }) => (!isUp && isPersistent(rejection) ? rejection : []));
    if (rejections.filter(({ isNotInPeerLayout }) => isNotInPeerLayout).length > connectedCount) return true;
    return rejections.length > connectedCount && (2 * rejections.length > all.length + 1 || !this.#peers.hasAnyHello);
  }

  /**
   * For a node with an empty store: a rejection that keeps it from copying the cluster's data. `undefined` if a
   * bootstrapped peer is connected. A single rejection is enough, however many other empty stores accept this node,
   * because empty stores that accept each other would look like a new cluster.
   */
  get rejectionOfEmptyStore(): ConnectionRejection | undefined {
    if ([...this.#peers.all()].some(({ isUp, isBootstrapped }) => isUp && isBootstrapped)) return undefined;
    const rejections = [...this.#remembered.values()];
    return rejections.find(({ isNotInPeerLayout }) => isNotInPeerLayout) ?? rejections[0];
  }
}

function isPersistent(rejection: ConnectionRejection | undefined): rejection is ConnectionRejection {
  return rejection !== undefined && (rejection.isNotInPeerLayout || rejection.isSettingsMismatch === true);
}
