import { MeridianError } from '@meridian/core/base/errors';

/**
 * Blocks writes until the store is known not to have lost any, or has taken a new id. Otherwise two writes could get the same (store id,
 * sequence), and replicas would drop the second as a duplicate. `StoreIdentity` closes and opens the gate.
 */
export class WriteGate {
  /** What blocked writes await. Set while the gate is closed. */
  #opening: PromiseWithResolvers<void> | undefined;
  #onFirstWrite: (() => void) | undefined;
  /** Whether a write has arrived since the gate was closed. */
  #hasWriteArrived = false;
  /** Set once the node is stopping. */
  #isStopping = false;
  #isForRefill = false;

  /**
   * Returns the promise that a write must await, or `undefined` while the gate is open. The promise rejects if the
   * node stops first or its disk has no space for a new id, and nothing may be written then.
   */
  readonly wait = (): Promise<void> | undefined => {
    const opening = this.#opening;
    if (opening === undefined) return undefined;
    this.#hasWriteArrived = true;
    const onFirstWait = this.#onFirstWrite;
    this.#onFirstWrite = undefined;
    onFirstWait?.();
    return opening.promise;
  };

  /**
   * Whether a write could proceed without waiting for peers. True if the gate is open, or if the first
   * write will make the store take a new id, which opens the gate.
   */
  get isOpenOrOpensOnWrite(): boolean {
    return this.#opening === undefined || this.#onFirstWrite !== undefined;
  }

  get isClosed(): boolean {
    return this.#opening !== undefined;
  }

  /**
   * Whether the gate is closed only because a refill (a bootstrap under a new id, to restore lost rows) has started,
   * and the first attempt to save the new id is still running.
   */
  get isClosedForRefill(): boolean {
    return this.isClosed && this.#isForRefill;
  }

  /** Closes the gate. */
  close(isForRefill = false): void {
    this.#isForRefill = isForRefill && !this.isClosed;
    this.#opening ??= newOpeningPromise();
    if (this.#isStopping) this.rejectForShutdown();
  }

  /**
   * Keeps the gate closed until a write waits at it, and then calls `onFirstWrite`, which must cause the gate to open.
   */
  openOnFirstWrite(onFirstWrite: () => void): void {
    if (this.#opening === undefined) return;
    if (this.#hasWriteArrived) onFirstWrite();
    else this.#onFirstWrite = onFirstWrite;
  }

  /** Undoes `openOnFirstWrite`: a write that waits at the closed gate no longer makes the store take a new id. */
  cancelOpenOnFirstWrite(): void {
    this.#onFirstWrite = undefined;
  }

  /** Fails the writes that are currently waiting. The gate stays closed, and later writes wait again. */
  failWaiting(error: Error): void {
    if (this.#opening === undefined || this.#isStopping) return;
    this.#opening.reject(error);
    this.#opening = newOpeningPromise();
  }

  open(): void {
    if (this.#isStopping) return;
    const opening = this.#opening;
    this.#opening = undefined;
    this.#onFirstWrite = undefined;
    this.#hasWriteArrived = false;
    opening?.resolve();
  }

  /**
   * Rejects the writes that wait at the gate and all that would wait later, because the node is stopping. A closed gate never opens
   * again.
   */
  rejectForShutdown(): void {
    this.#isStopping = true;
    this.#onFirstWrite = undefined;
    this.#opening?.reject(
      new MeridianError('SHUTTING_DOWN', 'This node is stopping. Nothing was written. Try another node.'),
    );
  }
}

function newOpeningPromise(): PromiseWithResolvers<void> {
  const hold = Promise.withResolvers<void>();
  // Without a handler, rejecting the promise while no write is waiting would cause an unhandled rejection.
  hold.promise.catch(() => undefined);
  return hold;
}
