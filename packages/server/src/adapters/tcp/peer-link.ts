import type { NodeName } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import type { Lane } from '../../ports/transport.ts';
import type { Purpose } from './handshake/handshake-frames.ts';
import { messageBytesAtMost } from './message-size.ts';
import type { PeerConnection } from './peer-connection.ts';

/**
 * The open connections to one peer: the main one, and one for bulk data that follows it. The peer is up as soon as the main one is, and
 * down when either ends.
 */
export class PeerLink {
  readonly main: PeerConnection;
  readonly #bytesMax: number;
  #bulk: PeerConnection | undefined;
  /** Bulk messages wait here for their connection. On the main one, later messages would overtake them. */
  #waiting: Message[] = [];
  #waitingBytes = 0;

  constructor(main: PeerConnection, bytesMax: number) {
    this.main = main;
    this.#bytesMax = bytesMax;
  }

  get bulk(): PeerConnection | undefined {
    return this.#bulk;
  }

  /** The node that carries the connections. */
  get via(): NodeName | undefined {
    return (this.main.purpose?.other || undefined) as NodeName | undefined;
  }

  get bufferedBytes(): number {
    return this.main.bufferedBytes + (this.#bulk?.bufferedBytes ?? this.#waitingBytes);
  }

  /** Whether this is the bulk connection that is still missing. */
  awaits({ session, number }: Purpose): boolean {
    return !this.#bulk && this.main.purpose?.session === session && this.main.purpose.number === number;
  }

  attach(bulk: PeerConnection): void {
    this.#bulk = bulk;
    for (const message of this.#waiting) bulk.send(message);
    this.#waiting = [];
  }

  send(message: Message, lane: Lane): boolean {
    if (lane === 'urgent' || !this.main.purpose) return this.main.send(message);
    if (this.#bulk) return this.#bulk.send(message);
    if (this.#waitingBytes >= this.#bytesMax) return false;
    this.#waiting.push(message);
    this.#waitingBytes += messageBytesAtMost(message);
    return true;
  }

  /** Whether this link comes from a later attempt than the connection. Two attempts can succeed at once, and both ends must keep the same. */
  supersedes({ purpose }: PeerConnection): boolean {
    const present = this.main.purpose;
    return purpose !== undefined && present?.session === purpose.session && present.number > purpose.number;
  }
}
