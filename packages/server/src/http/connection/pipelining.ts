// HTTP pipelining: orders the requests that a client sends on one connection without waiting for their responses.

import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { PIPELINED_MAX, READ_AHEAD_MAX } from '../limits.ts';
import { currentResponse, onBecomingCurrent } from './node-internals.ts';
import { isReadRequest } from './plain/plain-request.ts';
import { PlainResponse } from './plain/plain-response.ts';

const queues = new WeakMap<Socket, PipelineQueue>();

/**
 * Queues a pipelined request, which arrives before an earlier request on its connection has been responded to. It starts
 * once the earlier response is sent, except that a few read-only requests run concurrently (RFC 9112, 9.3.2). A request
 * whose connection closes while it is queued never starts. Neither does a write if the client has closed its side by
 * then: the client may have given up and sent the same write to another node.
 */
export function enqueuePipelined(handle: RequestListener, request: IncomingMessage, response: ServerResponse): void {
  const { socket } = request;
  let queue = queues.get(socket);
  if (!queue) {
    queue = new PipelineQueue(socket, handle);
    queues.set(socket, queue);
  }
  queue.enqueue(request, response);
}

/** The last pipelined request in a connection's queue. */
export function lastPipelined(socket: Socket): PipelinedRequest | undefined {
  return queues.get(socket)?.last;
}

/** Whether further requests have arrived on the connection of this response. */
export function hasLaterRequests(response: ServerResponse): boolean {
  // The fast path, which bypasses the HTTP server of Node.js, tracks this itself.
  if (response instanceof PlainResponse) return response.hasLaterRequests;
  const last = lastPipelined(response.req.socket);
  return last !== undefined && last.response !== response;
}

interface PipelinedRequest {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  hasBegun: boolean;
}

/**
 * The requests of one connection that are queued behind the current request, in order. Read-only requests at the
 * front may have started already. Node.js applies backpressure only when queued responses grow large. Requests that
 * have not started have produced no response, so this class itself pauses the socket when too many are queued.
 */
class PipelineQueue {
  readonly #socket: Socket;
  readonly #handle: RequestListener;
  readonly #waiting: PipelinedRequest[] = [];
  #isPaused = false;

  constructor(socket: Socket, handle: RequestListener) {
    this.#socket = socket;
    this.#handle = handle;
    // Node.js resumes the socket when a body is read or a response has been sent.
    socket.on('resume', () => {
      if (this.#isPaused) socket.pause();
    });
  }

  get last(): PipelinedRequest | undefined {
    return this.#waiting.at(-1);
  }

  enqueue(request: IncomingMessage, response: ServerResponse): void {
    const { last } = this;
    const haveEarlierReadsBegun = last ? last.hasBegun : isReadRequest(currentResponse(this.#socket)?.req);
    const pipelined = {
      request,
      response,
      hasBegun: haveEarlierReadsBegun && isReadRequest(request) && this.#waiting.length < READ_AHEAD_MAX,
    };
    this.#waiting.push(pipelined);
    if (this.#waiting.length === PIPELINED_MAX) this.#pause();
    onBecomingCurrent(response, () => this.#advance());
    if (pipelined.hasBegun) this.#handle(request, response);
  }

  /** Called when the first queued request becomes the current request. */
  #advance(): void {
    const current = this.#waiting.shift() as PipelinedRequest;
    if (this.#isPaused && this.#waiting.length < PIPELINED_MAX / 2) this.#resume();
    if (!isReadRequest(current.request)) {
      // A write is dropped if the client has closed its side.
      if (this.#socket.readableEnded) this.#socket.destroySoon();
      else this.#start(current);
      return;
    }
    for (const next of [current, ...this.#waiting.slice(0, READ_AHEAD_MAX)]) {
      if (!isReadRequest(next.request)) break;
      if (!next.hasBegun) this.#start(next);
    }
  }

  /**
   * Starts the request in the next tick. Right now, Node.js is still assigning the socket to the current response, and
   * would finish that response twice if it were sent immediately.
   */
  #start(pipelined: PipelinedRequest): void {
    pipelined.hasBegun = true;
    process.nextTick(() => {
      if (!this.#socket.destroyed) this.#handle(pipelined.request, pipelined.response);
    });
  }

  #pause(): void {
    this.#isPaused = true;
    this.#socket.pause();
  }

  #resume(): void {
    this.#isPaused = false;
    this.#socket.resume();
  }
}
