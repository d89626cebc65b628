import type { NodeName, StoreId } from '@meridian/core/base/ids';
import { decodeIfKind, encodeMessage, type WireMessage } from '@meridian/core/protocol/wire';
import type { Lane, TransportHandler } from '../../ports/transport.ts';
import type { Membership, StoreOrigin } from './membership.ts';
import { WrappedTransport } from './wrapped-transport.ts';

/**
 * The number of messages that are buffered per peer until the peer is admitted. Further messages are
 * dropped, which the protocol tolerates.
 */
const BUFFERED_MAX = 256;

/** A connection to a peer that awaits its verdict, or was rejected. Its messages are not delivered to the node. */
interface Unadmitted {
  /** The buffered messages, which are delivered if the peer is admitted. */
  readonly bufferedMessages: WireMessage[];
  /** Whether this node has been notified that the connection is up, and may send on it. */
  isUp: boolean;
}

/**
 * What a peer reported before this node started: its store's id, and whether it can reach that store. A node whose
 * database is empty uses this to detect that it has the wrong database (`store/identity/empty-database.ts`).
 */
interface EarlyReport {
  readonly storeId: StoreId | undefined;
  readonly reachesStore: boolean;
}

/**
 * Keeps the data of two clusters from mixing, as when a node is started with the wrong disk. It wraps the transport,
 * and drops all messages from a peer whose store belongs to another cluster.
 *
 * Each connection starts with an `origin` message in both directions. A store's *origin* is the id and name of its
 * cluster, and its own id. `Membership` compares the origins and gives a *verdict*: the peer is
 * *admitted* if its cluster is the `same`. Until then, the peer's messages are buffered. So a node may send without
 * waiting for the verdict, and the check adds no round trip.
 */
export class ClusterGate extends WrappedTransport {
  /**
   * The latest report of each peer, until `start` clears them. A report outlives its connection: this node sends no
   * pings before it has started, so peers keep closing and reopening their connections to it.
   */
  readonly earlyReports = new Map<NodeName, EarlyReport>();
  #membership!: Membership;
  /** Receives this node's messages and connection events. `undefined` until the node has called `start`. */
  #handler: TransportHandler | undefined;
  #listening: Promise<void> | undefined;
  /** The protocol version of each connection. */
  readonly #versions = new Map<NodeName, number>();
  readonly #unadmitted = new Map<NodeName, Unadmitted>();

  /** Must be called before any other method. */
  setMembership(membership: Membership): void {
    this.#membership = membership;
  }

  /** Connects to the peers only to compare origins, until `start` is called. */
  listen(): Promise<void> {
    this.#listening ??= this.inner.start({
      onUp: (node, version) => this.#onUp(node, version),
      onDown: (node, reason) => {
        const wasUp = this.#isOpen(node);
        this.#versions.delete(node);
        this.#unadmitted.delete(node);
        this.#membership.forget(node);
        if (wasUp) this.#handler?.onDown(node, reason);
      },
      onRejected: (node, rejection) => {
        if (this.#handler) this.#handler.onRejected?.(node, rejection);
        else this.#membership.onRejected(node, rejection);
      },
      // The transport prefers relays with a low grade. Until the node has started, all peers get the best grade.
      gradeOf: (node) => this.#handler?.gradeOf?.(node) ?? 0,
      onPartialMessage: (from) => {
        if (!this.#unadmitted.has(from)) this.#handler?.onPartialMessage?.(from);
      },
      onMessage: (from, message) => this.#onMessage(from, message),
    });
    return this.#listening;
  }

  start(handler: TransportHandler): Promise<void> {
    this.#handler = handler;
    this.earlyReports.clear();
    this.#applyVerdicts();
    return this.listen();
  }

  /** Requests the origin again from peers whose `origin` message may have been lost. */
  onTick(): void {
    this.#applyVerdicts();
    // `true` asks the peer to reply with its own origin.
    for (const node of this.#unadmitted.keys()) this.#sendOrigin(node, true);
  }

  send(to: NodeName, message: WireMessage, lane?: Lane): boolean {
    return this.#isOpen(to) && this.inner.send(to, message, lane);
  }

  isUp(node: NodeName): boolean {
    return this.#isOpen(node) && this.inner.isUp(node);
  }

  /** Whether this gate lets the node send to a peer. */
  #isOpen(node: NodeName): boolean {
    return this.#unadmitted.size === 0 || (this.#unadmitted.get(node)?.isUp ?? true);
  }

  #onUp(node: NodeName, version: number): void {
    const isUp = this.#handler !== undefined;
    this.#versions.set(node, version);
    this.#unadmitted.set(node, { bufferedMessages: [], isUp });
    this.#sendOrigin(node, false);
    if (isUp) this.#handler?.onUp(node, version);
  }

  #onMessage(from: NodeName, message: WireMessage): void {
    const origin = decodeIfKind('origin', message);
    if (origin) {
      const { id, name, storeId, wantsReply } = origin;
      if (!this.#handler && !this.earlyReports.has(from)) this.earlyReports.set(from, { storeId, reachesStore: true });
      if (wantsReply) this.#sendOrigin(from, false);
      this.#onOrigin(from, { id, name, storeId });
      return;
    }
    const unadmitted = this.#unadmitted.size === 0 ? undefined : this.#unadmitted.get(from);
    if (!unadmitted) {
      this.#handler?.onMessage(from, message);
      return;
    }
    if (unadmitted.bufferedMessages.length < BUFFERED_MAX) unadmitted.bufferedMessages.push(message);
    const ping = this.#handler ? undefined : decodeIfKind('ping', message);
    if (ping) this.earlyReports.set(from, { storeId: ping.storeId, reachesStore: ping.isServing });
  }

  #onOrigin(node: NodeName, origin: StoreOrigin): void {
    if (!this.#versions.has(node)) return;
    this.#membership.recordPeerOrigin(node, origin);
    this.#applyVerdicts();
  }

  /**
   * Sends this store's origin again if it has changed, and admits or rejects each peer for which there is a verdict.
   */
  #applyVerdicts(): void {
    if (this.#membership.update()) for (const node of this.#versions.keys()) this.#sendOrigin(node, false);
    for (const [node, version] of this.#versions) {
      const verdict = this.#membership.verdictOn(node);
      if (verdict === 'same') this.#admit(node, version);
      if (verdict === 'other') this.#reject(node);
    }
  }

  #admit(node: NodeName, version: number): void {
    const unadmitted = this.#unadmitted.get(node);
    if (!unadmitted || !this.#handler) return;
    this.#unadmitted.delete(node);
    if (!unadmitted.isUp) this.#handler.onUp(node, version);
    for (const message of unadmitted.bufferedMessages) this.#handler.onMessage(node, message);
  }

  #reject(node: NodeName): void {
    const wasUp = this.#isOpen(node);
    this.#unadmitted.set(node, { bufferedMessages: [], isUp: false });
    if (wasUp) this.#handler?.onDown(node, 'the stores belong to different clusters');
  }

  #sendOrigin(node: NodeName, wantsReply: boolean): void {
    const { id, name, storeId } = this.#membership.origin;
    this.inner.send(node, encodeMessage({ kind: 'origin', id, name, storeId, wantsReply }));
  }
}
