import type { NodeName } from '@meridian/core/base/ids';
import type { WireMessage } from '@meridian/core/protocol/wire';
import type { Lane } from '../../ports/transport.ts';
import type { ConnectionPurpose } from './handshake/handshake-frames.ts';
import { messageBytesAtMost } from './message-size.ts';
import type { PeerConnection } from './peer-connection.ts';

/**
 * The open connections to one peer: the main connection, and a bulk data connection that is opened after it. The
 * peer is up as soon as the main connection is up, and down when either connection closes.
 * A connection's `purpose` is what the dialing node declared in the handshake:
 * - `dialerProcessId`: a random id of the dialing process.
 * - `attemptNumber`: counts that process's attempts to open a main connection.
 * - `relayOrDestination`: the third node that relays the connection, or an empty string if it is direct.
 * The handshake allows a dialer to declare no purpose. There is then no bulk connection, and `main` carries everything.
 */
export class PeerLink {
  readonly main: PeerConnection;
  /** Further bulk messages are rejected once `#queuedBulkMessages` holds this many bytes. */
  readonly #bytesMax: number;
  #bulk: PeerConnection | undefined;
  /**
   * Bulk messages queued until the bulk connection opens. If they were sent on the main connection,
   * later bulk messages could overtake them.
   */
  #queuedBulkMessages: WireMessage[] = [];
  #queuedBulkBytes = 0;

  constructor(main: PeerConnection, bytesMax: number) {
    this.main = main;
    this.#bytesMax = bytesMax;
  }

  get bulk(): PeerConnection | undefined {
    return this.#bulk;
  }

  /** The node that relays the connections, if any. */
  get via(): NodeName | undefined {
    return (this.main.purpose?.relayOrDestination || undefined) as NodeName | undefined;
  }

  get bufferedBytes(): number {
    return this.main.bufferedBytes + (this.#bulk?.bufferedBytes ?? this.#queuedBulkBytes);
  }

  /**
   * Whether a new bulk connection is the one that this link is still missing. It must have the same `dialerProcessId`
   * and `attemptNumber` as the main connection.
   */
  expectsBulkConnection({ dialerProcessId, attemptNumber }: ConnectionPurpose): boolean {
    return (
      !this.#bulk &&
      this.main.purpose?.dialerProcessId === dialerProcessId &&
      this.main.purpose.attemptNumber === attemptNumber
    );
  }

  attachBulk(bulk: PeerConnection): void {
    this.#bulk = bulk;
    for (const message of this.#queuedBulkMessages) bulk.send(message);
    this.#queuedBulkMessages = [];
  }

  /** The `urgent` lane uses the main connection, and `bulk` the other. Returns whether the message was accepted. */
  send(message: WireMessage, lane: Lane): boolean {
    if (lane !== 'bulk' || !this.main.purpose) return this.main.send(message, lane === 'direct');
    if (this.#bulk) return this.#bulk.send(message);
    if (this.#queuedBulkBytes >= this.#bytesMax) return false;
    this.#queuedBulkMessages.push(message);
    this.#queuedBulkBytes += messageBytesAtMost(message);
    return true;
  }

  /**
   * Whether this link comes from a later connection attempt than the given connection. Two attempts can
   * succeed concurrently, and both ends must keep the same connection.
   */
  supersedes({ purpose }: PeerConnection): boolean {
    const mainPurpose = this.main.purpose;
    return (
      purpose !== undefined &&
      mainPurpose?.dialerProcessId === purpose.dialerProcessId &&
      mainPurpose.attemptNumber > purpose.attemptNumber
    );
  }
}
