import type { NodeName } from '@meridian/core/base/ids';
import { PREVIOUS_RELEASE, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { decodeIfKind, kindOf, type WireMessage } from '@meridian/core/protocol/wire';
import type { Log } from '../../ports/log.ts';
import type { ConnectionRejection, Lane, Transport, TransportHandler } from '../../ports/transport.ts';
import { WrappedTransport } from './wrapped-transport.ts';

const UNFINISHED_UPGRADE: ConnectionRejection = {
  reason: `its upgrade to ${PREVIOUS_RELEASE} is not finished. Stop all nodes, and then start them with this version`,
  isNotInPeerLayout: false,
  isSettingsMismatch: true,
};

/** A node of the previous release that is connected, but not admitted. */
interface UnadmittedPeer {
  /** The peer's handshake message, which is delivered once the peer is admitted. */
  hello?: WireMessage;
  isRejected?: true;
}

/**
 * A transport that keeps out nodes of the previous release whose own upgrade is not finished. Such a node can still
 * roll back, or forward records to nodes that cannot read what this release writes. Also, a single ping from this node
 * would make it finish that upgrade without an operator's decision, and cut those nodes off.
 * Its handshake accepts versions below `PROTOCOL_VERSION_MIN`, but so does that of a node with a new disk. Their pings
 * differ, and they send a ping immediately. So such a node is *admitted* (reported as connected) only after a ping
 * shows that it has no unfinished upgrade. Until then, nothing is sent to it, and only its hello is kept.
 */
export class VersionGate extends WrappedTransport {
  readonly #log: Log;
  readonly #waiting = new Map<NodeName, UnadmittedPeer>();

  constructor(inner: Transport, log: Log) {
    super(inner);
    this.#log = log;
  }

  start(handler: TransportHandler): Promise<void> {
    return this.inner.start({
      onUp: (node, version) => {
        if ((this.inner.oldestVersionOf(node) ?? 0) < PROTOCOL_VERSION_MIN) this.#waiting.set(node, {});
        else handler.onUp(node, version);
      },
      onDown: (node, reason) => {
        const waiting = this.#waiting.get(node);
        this.#waiting.delete(node);
        if (!waiting) handler.onDown(node, reason);
        // A rejection of `undefined` withdraws the earlier one.
        else if (waiting.isRejected) handler.onRejected?.(node, undefined);
      },
      onRejected: (node, rejection) => handler.onRejected?.(node, rejection),
      // A grade rates a node as a relay, and 0 is the best.
      gradeOf: (node) => handler.gradeOf?.(node) ?? 0,
      onPartialMessage: (from) => {
        if (!this.#waiting.has(from)) handler.onPartialMessage?.(from);
      },
      onMessage: (from, message) => {
        const waiting = this.#waiting.get(from);
        if (!waiting) handler.onMessage(from, message);
        else if (kindOf(message) === 'hello') waiting.hello = message;
        else if (kindOf(message) === 'ping') this.#admitOrReject(from, waiting, message, handler);
      },
    });
  }

  #admitOrReject(node: NodeName, waiting: UnadmittedPeer, ping: WireMessage, handler: TransportHandler): void {
    // The peer is admitted if its own release created its store (`madeBy`), or if its store requires it (`needed`).
    const { madeBy = 0, needed = 0 } = decodeIfKind('ping', ping)?.versions ?? {};
    if (Math.max(madeBy, needed) >= PROTOCOL_VERSION_MIN) {
      this.#waiting.delete(node);
      if (waiting.isRejected) handler.onRejected?.(node, undefined);
      handler.onUp(node, PROTOCOL_VERSION_MIN);
      if (waiting.hello) handler.onMessage(node, waiting.hello);
      handler.onMessage(node, ping);
    } else if (!waiting.isRejected) {
      waiting.isRejected = true;
      this.#log.warn({ event: 'upgrade.peer_too_old', peer: node }, `rejected a peer: ${UNFINISHED_UPGRADE.reason}`);
      handler.onRejected?.(node, UNFINISHED_UPGRADE);
    }
  }

  send(to: NodeName, message: WireMessage, lane?: Lane): boolean {
    return !this.#waiting.has(to) && this.inner.send(to, message, lane);
  }

  isUp(node: NodeName): boolean {
    return !this.#waiting.has(node) && this.inner.isUp(node);
  }
}
