// Implements the graceful `close` of a client: new calls are rejected, and running calls finish first.

import { MeridianUnreachableError } from '../api/errors.ts';
import { atEndOfEventLoopTurn } from '../runtime/event-loop.ts';

/** Counts a client's in-flight work, so that `close` can wait for it. */
export class Lifetime {
  readonly #endpoint: () => string;
  /** The lifetime of the client whose connections this client shares. */
  readonly #parent: Lifetime | undefined;
  readonly #listeners = new Set<(reason: Error) => void>();
  #runningCount = 0;
  /**
   * The number of running calls that make several requests, such as `update`. Until they end, requests are accepted
   * even after `close`.
   */
  #multiRequestCalls = 0;
  #isClosing = false;
  #onIdle: (() => void) | undefined;
  #closed: Promise<void> | undefined;

  constructor(endpoint: () => string, parent?: Lifetime) {
    this.#endpoint = endpoint;
    this.#parent = parent;
  }

  /**
   * Registers a request, or with `isMultiRequest` a call that makes several. Call `endCall` when it ends.
   * @throws MeridianUnreachableError if the client is closed
   */
  beginCall(isMultiRequest = false): void {
    if (this.#isClosing && (isMultiRequest || this.#multiRequestCalls === 0)) throw this.#closedError();
    this.#parent?.beginCall(isMultiRequest);
    this.#runningCount += 1;
    if (isMultiRequest) this.#multiRequestCalls += 1;
  }

  endCall(isMultiRequest = false): void {
    this.#parent?.endCall(isMultiRequest);
    this.#runningCount -= 1;
    if (isMultiRequest) this.#multiRequestCalls -= 1;
    if (this.#runningCount === 0) this.#onIdle?.();
  }

  async trackCall<Result>(call: () => Promise<Result>, isMultiRequest = true): Promise<Result> {
    this.beginCall(isMultiRequest);
    try {
      return await call();
    } finally {
      this.endCall(isMultiRequest);
    }
  }

  /** Like `trackCall`, for a call that awaits something before its only request. It may be a step of another call. */
  trackDelayedRequest<Result>(call: () => Promise<Result>): Promise<Result> {
    return this.trackCall(async () => {
      this.#addMultiRequestCalls(1);
      try {
        return await call();
      } finally {
        this.#addMultiRequestCalls(-1);
      }
    }, false);
  }

  #addMultiRequestCalls(count: number): void {
    this.#multiRequestCalls += count;
    if (this.#parent) this.#parent.#addMultiRequestCalls(count);
  }

  /**
   * Calls `listener` when the client is closed. Returns a function that unregisters it.
   * @throws like `beginCall`
   */
  addCloseListener(listener: (reason: Error) => void): () => void {
    if (this.#isClosing) throw this.#closedError();
    const cancelAtParent = this.#parent?.addCloseListener(listener);
    this.#listeners.add(listener);
    return () => {
      cancelAtParent?.();
      this.#listeners.delete(listener);
    };
  }

  /** Waits until all work has ended, and then calls `release` to free the connections. */
  close(release: () => Promise<void>): Promise<void> {
    this.#closed ??= this.#untilIdle().then(release);
    return this.#closed;
  }

  async #untilIdle(): Promise<void> {
    // A call that has just started may not have issued its request yet, so this waits for one event loop turn.
    await new Promise<void>(atEndOfEventLoopTurn);
    this.#isClosing = true;
    for (const listener of this.#listeners) listener(this.#closedError());
    if (this.#runningCount > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
  }

  #closedError(): MeridianUnreachableError {
    const message = 'The client is closed, so this call was not sent. Create a new client.';
    return new MeridianUnreachableError(this.#endpoint(), 'the client is closed', {
      isTimeout: false,
      wasSent: false,
      message,
    });
  }
}
