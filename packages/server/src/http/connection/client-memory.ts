// Limits the memory that request bodies and unsent responses may use, with a fair share per client.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { MeridianError } from '@meridian/core/base/errors';

type ClientOf = (request: IncomingMessage) => string;

/** Smaller responses, which are the majority, take little more memory than their connection and are not counted. */
const COUNTED_BYTES_MIN = 64 * 1024;

/** The part of a memory budget that one request or response uses. */
interface Allocation {
  readonly client: string;
  bytes: number;
}

/**
 * A memory budget shared by all clients. A client may allocate more only if the allocation and its current usage
 * together fit into the memory that is free. If it alone uses 40 MB of 100 MB, 60 are free, so it may take 20 more.
 * With many small allocations, a single client thus gets about half of the budget, and leaves the rest for the others.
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

  /** Whether the client may use `bytes` additional bytes. */
  hasRoomFor(client: string, bytes: number): boolean {
    return bytes <= this.bytesAvailableTo(client);
  }

  bytesAvailableTo(client: string): number {
    return this.bytesMax - this.#bytes - this.#usedBy(client);
  }

  take(client: string, bytes: number): void {
    this.#bytes += bytes;
    const usedBytes = this.#usedBy(client) + bytes;
    if (usedBytes === 0) this.#byClient.delete(client);
    else this.#byClient.set(client, usedBytes);
  }

  release(client: string, bytes: number): void {
    this.take(client, -bytes);
  }

  #usedBy(client: string): number {
    return this.#byClient.get(client) ?? 0;
  }
}

/**
 * Limits the memory for request bodies across all connections, from a body's first byte until its response is produced.
 * Closing a connection does not free a body that has fully arrived, because its processing continues.
 */
export class RequestBodyBudget {
  readonly #budget: SharedBudget;
  readonly #clientOf: ClientOf;
  readonly #allocations = new Map<IncomingMessage, Allocation>();

  constructor(bytesMax: number, clientOf: ClientOf) {
    this.#budget = new SharedBudget(bytesMax);
    this.#clientOf = clientOf;
  }

  /** The maximum total size of this request's body. While it is the only body, it may use the whole budget. */
  bytesAllowedFor(request: IncomingMessage): number {
    const { client, bytes } = this.#allocations.get(request) ?? { client: this.#clientOf(request), bytes: 0 };
    return this.#budget.bytes === bytes ? this.#budget.bytesMax : bytes + this.#budget.bytesAvailableTo(client);
  }

  /**
   * Accounts for the body at a total of `bytes`, until `release`.
   * @throws RATE_LIMITED
   */
  admit(request: IncomingMessage, bytes: number): void {
    if (bytes > this.bytesAllowedFor(request)) throw this.budgetExceededError();
    const allocation = this.#allocations.get(request) ?? { client: this.#clientOf(request), bytes: 0 };
    this.#allocations.set(request, allocation);
    this.#budget.take(allocation.client, bytes - allocation.bytes);
    allocation.bytes = bytes;
  }

  /** Must be called for every request, when it gets its response or when it is certain that it never will. */
  release(request: IncomingMessage): void {
    const allocation = this.#allocations.size === 0 ? undefined : this.#allocations.get(request);
    if (!allocation) return;
    this.#allocations.delete(request);
    this.#budget.release(allocation.client, allocation.bytes);
  }

  budgetExceededError(): MeridianError {
    const { bytesMax } = this.#budget;
    return new MeridianError(
      'RATE_LIMITED',
      `Too many request bodies are arriving at once, from this client or from all clients: together they may use ${bytesMax} bytes of memory. Nothing was done. Try again later.`,
      { bytesMax },
    );
  }
}

/**
 * Limits the memory for large responses that clients have not received yet, across all connections. Otherwise a
 * client could exhaust memory with reads whose responses it never consumes. Beyond the limit, reads are
 * rejected. Responses to writes are always sent, because they report what was done.
 */
export class UnsentResponseBudget {
  readonly #budget: SharedBudget;
  readonly #clientOf: ClientOf;
  /**
   * Responses are tracked per socket, because a response that is queued behind others gets no event of
   * its own when the connection closes.
   */
  readonly #bySocket = new WeakMap<Socket, Map<ServerResponse, Allocation>>();

  constructor(bytesMax: number, clientOf: ClientOf) {
    this.#budget = new SharedBudget(bytesMax);
    this.#clientOf = clientOf;
  }

  /**
   * Accounts for a read's response at a total of at least `bytes`. If it is the only response, any size is allowed.
   * @throws RATE_LIMITED
   */
  admit(response: ServerResponse, bytes: number): void {
    if (bytes < COUNTED_BYTES_MIN) return;
    const { socket } = response.req;
    const countedBytes = this.#bySocket.get(socket)?.get(response)?.bytes ?? 0;
    if (bytes <= countedBytes) return;
    const budget = this.#budget;
    // On a closed connection, the response would never be released or received.
    if (
      socket.destroyed ||
      (budget.bytes > countedBytes && !budget.hasRoomFor(this.#clientOf(response.req), bytes - countedBytes))
    ) {
      const { bytesMax } = budget;
      throw new MeridianError(
        'RATE_LIMITED',
        `Too many large responses are still being sent, to this client or to all clients: together they may use ${bytesMax} bytes of memory. Nothing was done. Try again later.`,
        { bytes, bytesMax },
      );
    }
    this.admitIgnoringLimit(response, bytes);
  }

  /** Accounts for a response at a total of `bytes`, regardless of the limit. */
  admitIgnoringLimit(response: ServerResponse, bytes: number): void {
    const { socket } = response.req;
    if (bytes < COUNTED_BYTES_MIN || socket.destroyed) return;
    const unsent = this.#unsentOn(socket);
    let allocation = unsent.get(response);
    if (!allocation) {
      allocation = { client: this.#clientOf(response.req), bytes: 0 };
      unsent.set(response, allocation);
      response.once('finish', () => this.#release(unsent, response));
    }
    this.#budget.take(allocation.client, bytes - allocation.bytes);
    allocation.bytes = bytes;
  }

  /** Releases a streamed response's bytes, once the client has received everything that was counted. */
  release(response: ServerResponse): void {
    const allocation = this.#bySocket.get(response.req.socket)?.get(response);
    if (!allocation) return;
    this.#budget.release(allocation.client, allocation.bytes);
    allocation.bytes = 0;
  }

  #unsentOn(socket: Socket): Map<ServerResponse, Allocation> {
    const existingAllocations = this.#bySocket.get(socket);
    if (existingAllocations) return existingAllocations;
    const unsent = new Map<ServerResponse, Allocation>();
    this.#bySocket.set(socket, unsent);
    socket.once('close', () => {
      for (const response of unsent.keys()) this.#release(unsent, response);
    });
    return unsent;
  }

  #release(unsent: Map<ServerResponse, Allocation>, response: ServerResponse): void {
    const allocation = unsent.get(response);
    unsent.delete(response);
    if (allocation) this.#budget.release(allocation.client, allocation.bytes);
  }
}
