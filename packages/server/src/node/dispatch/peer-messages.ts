import type { MalformedBytes } from '@meridian/core/base/bytes';
import type { NodeName } from '@meridian/core/base/ids';
import type { Message, MessageKind } from '@meridian/core/protocol/messages';
import type { WireMessage } from '@meridian/core/protocol/wire';
import type { ConnectionRejection } from '../../ports/transport.ts';
import { UNAVAILABLE } from '../cluster/grade.ts';
import type { MessageHandler, MessageHandlers } from '../cluster/handlers.ts';
import type { Peer } from '../cluster/peer.ts';
import type { Heartbeat } from '../heartbeat/heartbeat.ts';
import type { LayoutManager } from '../layout/layout.ts';
import type { LinkHandler } from '../links/links.ts';
import type { Replication } from '../replication/replication.ts';
import { inBackground } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import type { Strong } from '../strong/strong.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'lifecycle' | 'log' | 'peers' | 'rejections'>;

interface Collaborators {
  readonly heartbeat: Pick<Heartbeat, 'onUp' | 'onDown'>;
  /** Compares a peer's layout with this node's, and exchanges the newer one. */
  readonly layoutNews: LayoutManager['propagation'];
  /** Tells replicas which values Paxos has chosen. A peer that reconnects or resubscribes may have missed notices. */
  readonly notices: Strong['notices'];
  /** Sends this store's replication streams. `onLeft` discards the stream of a node that has left the layout. */
  readonly sender: Replication['sender'];
}

/** The timeout for fetching a newer layout from a peer. */
const LAYOUT_FETCH_MS = 2_000;

/** Passes each peer message to the subsystem that handles it. A handler's error is logged, and never reaches the transport. */
export class PeerMessages implements LinkHandler {
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;
  readonly #handlers: Partial<Readonly<Record<MessageKind, MessageHandler>>>;
  /** Connected nodes that are in no layout known to this node, with their protocol versions. */
  readonly #strangers = new Map<NodeName, number>();

  constructor(context: Dependencies, collaborators: Collaborators, handlers: MessageHandlers) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.#handlers = handlers as Readonly<Record<keyof MessageHandlers, MessageHandler>>;
  }

  onUp(node: NodeName, protocol: number): void {
    this.#context.calls.onUp(node);
    this.#onConnected(node, protocol);
  }

  #onConnected(node: NodeName, protocol: number): void {
    // `peers.onMessage` records a sign of life, and returns `undefined` for a node outside the layout.
    const peer = this.#context.peers.onMessage(node);
    if (!peer) {
      this.#strangers.set(node, protocol);
      return;
    }
    this.#context.rejections.forget(peer);
    this.#collaborators.notices.onPeerReconnected();
    this.#collaborators.heartbeat.onUp(peer, protocol);
  }

  /**
   * Called when the layout's set of nodes has changed. Joining nodes that are already connected become peers. Departed nodes that are still
   * connected move to `#strangers`, the connected nodes outside the layout.
   */
  onPeersChange(departedPeers: readonly Peer[]): void {
    for (const peer of departedPeers) this.#context.rejections.forget(peer);
    for (const { node, isUp, protocol } of departedPeers)
      if (isUp && protocol !== undefined) this.#strangers.set(node, protocol);
      else this.#collaborators.sender.onLeft(node);
    for (const [node, protocol] of this.#strangers) {
      if (!this.#context.peers.get(node)) continue;
      this.#strangers.delete(node);
      this.#onConnected(node, protocol);
    }
  }

  onDown(node: NodeName, reason: string): void {
    const peer = this.#context.peers.get(node);
    this.#context.calls.onDown(node);
    this.#strangers.delete(node);
    if (peer) this.#collaborators.heartbeat.onDown(peer, reason, this.#context.lifecycle.isStopping);
    else this.#collaborators.sender.onLeft(node);
  }

  onRejected(node: NodeName, rejection: ConnectionRejection | undefined): void {
    const peer = this.#context.peers.get(node);
    if (peer) this.#context.rejections.record(peer, rejection);
  }

  /** Rates a node's health, so that the transport can choose a relay. Lower is better. */
  gradeOf(node: NodeName): number {
    const peer = this.#context.peers.get(node);
    return peer ? this.#context.peers.gradeOf(peer) : UNAVAILABLE;
  }

  onPartialMessage(from: NodeName): void {
    this.#context.peers.onMessage(from);
  }

  onMessage(from: NodeName, message: Message): void {
    try {
      this.#dispatch(from, message);
    } catch (error) {
      this.#context.log.error(
        { event: 'peer.message_failed', peer: from, kind: message.kind, reason: (error as Error).message },
        'failed to process a message from a peer; the message was dropped',
      );
    }
  }

  onMalformed(from: NodeName, message: WireMessage, problem: MalformedBytes): void {
    this.#context.calls.onMalformed(from, message, problem);
  }

  /**
   * Whether a peer may subscribe to this store's changes: the peer and this node must follow compatible layouts. Otherwise this
   * node would omit keys that the peer holds, and the peer would still count their writes as received. A rejected peer retries.
   */
  #mayFollow(from: NodeName, message: Message<'follow'>): boolean {
    const { layoutNews } = this.#collaborators;
    // The epoch numbers the phases of layout changes. `fit` says whether the peer is behind, ahead or compatible.
    const fit = layoutNews.comparePhase(from, message.epoch ?? 0);
    if (fit === 'behind') layoutNews.sendLayoutTo(from);
    if (fit === 'ahead')
      inBackground(this.#context.log, 'learning the layout', layoutNews.fetchLayoutFrom(from, LAYOUT_FETCH_MS));
    return fit === 'fits';
  }

  #dispatch(from: NodeName, message: Message): void {
    const { peers, calls } = this.#context;
    const peer = peers.onMessage(from);
    if (!peer) {
      // From a node outside the layout, accept only responses to calls. A node that was removed from the
      // layout sends such a response to confirm that it knows of its removal.
      if (message.kind === 'response') calls.onResponse(from, message);
      // A node that waits to be added has no data yet. One with data was removed, and may have been down at that time.
      if (message.kind === 'ping' && message.isBootstrapped) this.#collaborators.layoutNews.sendLayoutTo(from);
      return;
    }
    if (peer.isFenced && !isHeartbeat(message.kind)) return;
    if (isReply(message.kind)) peers.recordReply(peer);
    // With `follow`, a peer subscribes to this store's replication stream. A peer `hasDifferentPlacement` if its
    // layout and this node's would put keys on different stores.
    if (message.kind === 'follow') {
      this.#collaborators.notices.onPeerReconnected();
      if (!this.#mayFollow(from, message) || peer.hasDifferentPlacement) return;
    }
    // Drop the changes of a peer that places keys differently. It may not know yet that the layouts differ.
    if (message.kind === 'replicationBatch' && peer.hasDifferentPlacement) return;
    this.#handlers[message.kind]?.(message, peer);
    if (message.kind === 'hello' || message.kind === 'ping') this.#context.rejections.onGreeted(peer);
  }
}

function isHeartbeat(kind: MessageKind): boolean {
  return kind === 'hello' || kind === 'ping' || kind === 'pong';
}

/** Whether a peer sends this kind of message only as a reply, which proves that it receives this node's messages. */
function isReply(kind: MessageKind): boolean {
  // `applied` acknowledges a replication batch.
  return kind === 'pong' || kind === 'response' || kind === 'applied';
}
