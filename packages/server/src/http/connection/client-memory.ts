import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { MeridianError } from '@meridian/core/base/errors';

type ClientOf = (request: IncomingMessage) => string;

/** Smaller answers, which most are, take little more memory than their connection and are not counted. */
const COUNTED_BYTES_MIN = 64 * 1024;

/** What one request or answer takes of a room. */
interface Share {
  readonly client: string;
  bytes: number;
}

/**
 * Memory that all clients share. Each may use as much as is still free, so none can use it up: alone it gets half, and a new client finds
 * as much as each of the others has.
 */
export class SharedBudget {
  readonly bytesMax: number;
  #bytes = 0;
  readonly #byClient = new Map<string, number>();

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Whether the client may use `bytes` more. */
  hasRoomFor(client: string, bytes: number): boolean {
    return bytes <= this.freeFor(client);
  }

  freeFor(client: string): number {
    return this.bytesMax - this.#bytes - this.#usedBy(client);
  }

  take(client: string, bytes: number): void {
    this.#bytes += bytes;
    const used = this.#usedBy(client) + bytes;
    if (used === 0) this.#byClient.delete(client);
    else this.#byClient.set(client, used);
  }

  release(client: string, bytes: number): void {
    this.take(client, -bytes);
  }

  #usedBy(client: string): number {
    return this.#byClient.get(client) ?? 0;
  }
}

/**
 * Limits the memory for request bodies, over all connections: from their first byte until their answer is made. A closed connection does
 * not free a body that has arrived, because the work on it goes on.
 */
export class ArrivingBodies {
  readonly #budget: SharedBudget;
  readonly #clientOf: ClientOf;
  readonly #shares = new Map<IncomingMessage, Share>();

  constructor(bytesMax: number, clientOf: ClientOf) {
    this.#budget = new SharedBudget(bytesMax);
    this.#clientOf = clientOf;
  }

  /** How many bytes the body of this request may have in all. While it is the only one, it may take the whole room. */
  roomFor(request: IncomingMessage): number {
    const { client, bytes } = this.#shares.get(request) ?? { client: this.#clientOf(request), bytes: 0 };
    return this.#budget.bytes === bytes ? this.#budget.bytesMax : bytes + this.#budget.freeFor(client);
  }

  /** Counts the body as so many bytes in all, until `release`. @throws RATE_LIMITED */
  admit(request: IncomingMessage, bytes: number): void {
    if (bytes > this.roomFor(request)) throw this.rejection();
    const share = this.#shares.get(request) ?? { client: this.#clientOf(request), bytes: 0 };
    this.#shares.set(request, share);
    this.#budget.take(share.client, bytes - share.bytes);
    share.bytes = bytes;
  }

  /** Must be called for each request that gets an answer, or that never will. */
  release(request: IncomingMessage): void {
    const share = this.#shares.size === 0 ? undefined : this.#shares.get(request);
    if (!share) return;
    this.#shares.delete(request);
    this.#budget.release(share.client, share.bytes);
  }

  rejection(): MeridianError {
    const { bytesMax } = this.#budget;
    return new MeridianError(
      'RATE_LIMITED',
      `Too many request bodies are arriving at once, from this client or from all clients: together they may use ${bytesMax} bytes of memory. Nothing was done. Try again later.`,
      { bytesMax },
    );
  }
}

/**
 * Limits the memory for large answers that clients have not received yet, over all connections. Otherwise a client could fill it
 * with reads whose answers it never receives. Beyond the limit, reads are refused. Answers to writes are always sent, because they say
 * what was done.
 */
export class UnsentResponses {
  readonly #budget: SharedBudget;
  readonly #clientOf: ClientOf;
  /** When a connection closes, an answer that waits behind others gets no event of its own. */
  readonly #bySocket = new WeakMap<Socket, Map<ServerResponse, Share>>();

  constructor(bytesMax: number, clientOf: ClientOf) {
    this.#budget = new SharedBudget(bytesMax);
    this.#clientOf = clientOf;
  }

  /** Counts the answer to a read as at least so many bytes in all. A single answer is allowed at any size. @throws RATE_LIMITED */
  admit(raw: ServerResponse, bytes: number): void {
    if (bytes < COUNTED_BYTES_MIN) return;
    const { socket } = raw.req;
    const counted = this.#bySocket.get(socket)?.get(raw)?.bytes ?? 0;
    if (bytes <= counted) return;
    const budget = this.#budget;
    // Nothing would release the answer on a closed connection, and nobody would get it.
    if (socket.destroyed || (budget.bytes > counted && !budget.hasRoomFor(this.#clientOf(raw.req), bytes - counted))) {
      const { bytesMax } = budget;
      throw new MeridianError(
        'RATE_LIMITED',
        `Too many large responses are still being sent, to this client or to all clients: together they may use ${bytesMax} bytes of memory. Nothing was done. Try again later.`,
        { bytes, bytesMax },
      );
    }
    this.count(raw, bytes);
  }

  /** Counts an answer as so many bytes in all, whatever the limit says. */
  count(raw: ServerResponse, bytes: number): void {
    const { socket } = raw.req;
    if (bytes < COUNTED_BYTES_MIN || socket.destroyed) return;
    const unsent = this.#unsentOn(socket);
    let share = unsent.get(raw);
    if (!share) {
      share = { client: this.#clientOf(raw.req), bytes: 0 };
      unsent.set(raw, share);
      raw.once('finish', () => this.#release(unsent, raw));
    }
    this.#budget.take(share.client, bytes - share.bytes);
    share.bytes = bytes;
  }

  /** For a stream, once the client has received all that was counted. */
  release(raw: ServerResponse): void {
    const share = this.#bySocket.get(raw.req.socket)?.get(raw);
    if (!share) return;
    this.#budget.release(share.client, share.bytes);
    share.bytes = 0;
  }

  #unsentOn(socket: Socket): Map<ServerResponse, Share> {
    const known = this.#bySocket.get(socket);
    if (known) return known;
    const unsent = new Map<ServerResponse, Share>();
    this.#bySocket.set(socket, unsent);
    socket.once('close', () => {
      for (const raw of unsent.keys()) this.#release(unsent, raw);
    });
    return unsent;
  }

  #release(unsent: Map<ServerResponse, Share>, raw: ServerResponse): void {
    const share = unsent.get(raw);
    unsent.delete(raw);
    if (share) this.#budget.release(share.client, share.bytes);
  }
}
