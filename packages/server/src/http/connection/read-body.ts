// Reads a request body into memory, within its size limit and the node's memory budget for all bodies.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { MeridianError } from '@meridian/core/base/errors';
import type { RequestBodyBudget } from './client-memory.ts';
import { PlainRequest } from './plain/plain-request.ts';

type BodyDone = (error: Error | null, body?: Buffer) => void;

/** Requests whose clients wait for `100 Continue` before they send the body. */
const awaitingContinue = new WeakMap<
  IncomingMessage,
  { readonly response: ServerResponse; readonly keepsAlive: boolean }
>();

/** Records that the client waits for `100 Continue`. `readBody` sends it, and then restores keep-alive. */
export function markAwaitingContinue(request: IncomingMessage, response: ServerResponse): void {
  // If the request is rejected without `100 Continue`, the client may send either the body or its next request.
  // The server cannot distinguish them, so keep-alive is off until the body has been requested.
  awaitingContinue.set(request, { response, keepsAlive: response.shouldKeepAlive });
  response.shouldKeepAlive = false;
}

/**
 * Reads a body of at most `bytesMax` bytes. If `Content-Length` is larger, the request is rejected before the body is read,
 * and without `100 Continue`. A body without a length is rejected when it exceeds the limit. The remainder is discarded as
 * it arrives, until the request's timeout, so that the client can read the response.
 */
export function readBody(
  request: IncomingMessage,
  bytesMax: number,
  bodyBudget: RequestBodyBudget,
  done: BodyDone,
): void {
  const contentLength = request.headers['content-length'];
  if (contentLength !== undefined && Number(contentLength) > bytesMax) {
    done(tooLarge(bytesMax, Number(contentLength)));
    return;
  }
  // A `PlainRequest` comes from Meridian's fast-path parser, which has already read the whole body.
  if (request instanceof PlainRequest) {
    done(null, request.body);
    return;
  }
  const pendingContinue = awaitingContinue.get(request);
  if (pendingContinue) {
    pendingContinue.response.shouldKeepAlive = pendingContinue.keepsAlive;
    pendingContinue.response.writeContinue();
  }
  const body = new IncomingBody(bytesMax, bodyBudget, request, done);
  request.on('data', (part: Buffer) => body.addChunk(part));
  request.on('end', () => body.end());
  // Node emits `close` after an error too, so `error` needs no listener.
  request.on('close', () => body.onClose());
}

/** A body that is still arriving. */
class IncomingBody {
  readonly #bytesMax: number;
  readonly #bodyBudget: RequestBodyBudget;
  readonly #request: IncomingMessage;
  readonly #done: BodyDone;
  #chunks: Buffer[] = [];
  #bytes = 0;
  #isDone = false;

  constructor(bytesMax: number, bodyBudget: RequestBodyBudget, request: IncomingMessage, done: BodyDone) {
    this.#bytesMax = bytesMax;
    this.#bodyBudget = bodyBudget;
    this.#request = request;
    this.#done = done;
  }

  addChunk(part: Buffer): void {
    if (this.#isDone) return;
    if (this.#bytes + part.length > this.#bytesMax) {
      this.#finish(tooLarge(this.#bytesMax));
      return;
    }
    try {
      this.#bodyBudget.admit(this.#request, this.#bytes + part.length);
      this.#bytes += part.length;
      this.#chunks.push(part);
    } catch (error) {
      this.#finish(error as Error);
    }
  }

  end(): void {
    const [first, ...others] = this.#chunks;
    const body = first && others.length === 0 ? first : Buffer.concat(this.#chunks, this.#bytes);
    this.#finish(null, body);
  }

  onClose(): void {
    if (!this.#isDone) this.#finish(connectionLostError());
  }

  #finish(error: Error | null, body?: Buffer): void {
    if (this.#isDone) return;
    this.#isDone = true;
    if (error) this.#bodyBudget.release(this.#request);
    // The request's listeners keep this object in memory. Without this line they would keep a second copy of a large body.
    this.#chunks = [];
    this.#done(error, body);
  }
}

export function connectionLostError(): MeridianError {
  return new MeridianError(
    'INVALID_REQUEST',
    'The connection closed before the whole request body arrived. Send the request again.',
  );
}

function tooLarge(bytesMax: number, bytes?: number): MeridianError {
  const size = bytes === undefined ? 'is too large' : `has ${bytes} bytes`;
  const details = bytes === undefined ? { bytesMax } : { bytes, bytesMax };
  return new MeridianError('VALUE_TOO_LARGE', `The body ${size}. This call allows at most ${bytesMax} bytes.`, details);
}
