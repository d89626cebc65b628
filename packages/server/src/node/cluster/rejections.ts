import type { ConnectionRejection } from '../../ports/transport.ts';
import type { Peer } from './peer.ts';
import type { Peers } from './peers.ts';

/**
 * What a node concludes from the peers that refuse its connections. Two nodes that do not fit together refuse each other, so one refusal
 * does not say which of them is wrong. A peer that is only silent never counts, because a region that is cut off must go on serving.
 */
export class Rejections {
  readonly #peers: Peers;
  /** The last lasting refusal of each peer since it was connected. Unlike `Peer.refusal`, it stays while that peer is down. */
  readonly #remembered = new Map<Peer, ConnectionRejection>();

  constructor(peers: Peers) {
    this.#peers = peers;
  }

  /** `refusal` is `undefined` if the peer does not refuse this node any more, or cannot be reached. */
  record(peer: Peer, rejection: ConnectionRejection | undefined): void {
    peer.rejection = rejection;
    if (isLasting(rejection)) this.#remembered.set(peer, rejection);
  }

  /** Call it when a peer has connected, or has left the layout. */
  forget(peer: Peer): void {
    this.#remembered.delete(peer);
  }

  /**
   * Whether the fault is probably this node's. More peers must refuse it than are connected to it. If they refuse it for its settings,
   * they must also be a majority of all nodes, or no peer has accepted this node since its start, which is when its settings were read.
   */
  get isRejected(): boolean {
    const all = [...this.#peers.all()];
    const connected = all.filter(({ isUp }) => isUp).length;
    const rejections = all.flatMap(({ isUp, rejection }) => (!isUp && isLasting(rejection) ? rejection : []));
    if (rejections.filter(({ isStranger }) => isStranger).length > connected) return true;
    return rejections.length > connected && (2 * rejections.length > all.length + 1 || !this.#peers.hasAnyHello);
  }

  /**
   * The refusal that keeps an empty store from the cluster's data, unless a connected peer has that data. One is enough, because empty
   * stores that accept each other look like a new cluster, however many they are.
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
