import type { ConnectionRejection } from '../../ports/transport.ts';
import type { Peer } from './peer.ts';
import type { Peers } from './peers.ts';

/**
 * Tracks the peers that reject this node's connections, and infers whether this node is at fault. Two
 * incompatible nodes reject each other, so a single rejection does not show which of them is wrong. A peer that
 * is merely silent never counts, because a region that is cut off must keep serving.
 */
export class Rejections {
  readonly #peers: Peers;
  /** Each peer's last persistent rejection since it was last connected. Unlike `Peer.rejection`, it is kept while that peer is down. */
  readonly #remembered = new Map<Peer, ConnectionRejection>();

  constructor(peers: Peers) {
    this.#peers = peers;
  }

  /** Records a peer's rejection. `rejection` is `undefined` if the peer has stopped rejecting this node, or cannot be reached. */
  record(peer: Peer, rejection: ConnectionRejection | undefined): void {
    peer.rejection = rejection;
    if (isLasting(rejection)) this.#remembered.set(peer, rejection);
  }

  /** Call this when a peer has connected, or has left the layout. */
  forget(peer: Peer): void {
    this.#remembered.delete(peer);
  }

  /**
   * Whether this node is probably at fault. More peers must reject it than are connected to it. If they
   * reject it for its settings, they must also be a majority of all nodes, or no peer may have accepted
   * this node since its start, which is when its settings were read.
   */
  get isRejected(): boolean {
    const all = [...this.#peers.all()];
    const connected = all.filter(({ isUp }) => isUp).length;
    const rejections = all.flatMap(({ isUp, rejection }) => (!isUp && isLasting(rejection) ? rejection : []));
    if (rejections.filter(({ isStranger }) => isStranger).length > connected) return true;
    return rejections.length > connected && (2 * rejections.length > all.length + 1 || !this.#peers.hasAnyHello);
  }

  /**
   * The rejection that keeps an empty store from getting the cluster's data, unless a connected peer has that data. One
   * rejection is enough, because any number of empty stores that accept each other look like a new cluster.
   */
  get ofEmptyStore(): ConnectionRejection | undefined {
    if ([...this.#peers.all()].some(({ isUp, isBootstrapped }) => isUp && isBootstrapped)) return undefined;
    const rejections = [...this.#remembered.values()];
    return rejections.find(({ isStranger }) => isStranger) ?? rejections[0];
  }
}

function isLasting(rejection: ConnectionRejection | undefined): rejection is ConnectionRejection {
  return rejection !== undefined && (rejection.isStranger || rejection.isOfSettings === true);
}
