import { MeridianError } from '@meridian/core/base/errors';

/**
 * Blocks writes until the store is known not to have lost any, or has taken a new id. Otherwise two writes could get the same (store id,
 * sequence), and replicas would drop the second as a duplicate. `StoreIdentity` closes and opens the gate.
 */
export class WriteGate {
  /** What blocked writes await. Set while the gate is closed (*held*). */
  #held: PromiseWithResolvers<void> | undefined;
  #onFirstWait: (() => void) | undefined;
  /** Whether a write has arrived since the gate was closed. */
  #isWanted = false;
  /** Set once the node is stopping. */
  #isRejected = false;
  #isForRefill = false;

  /**
   * Returns the promise that a write must await, or `undefined` while the gate is open. The promise rejects if the
   * node stops first or its disk has no space for a new id, and nothing may be written then.
   */
  readonly wait = (): Promise<void> | undefined => {
    const held = this.#held;
    if (held === undefined) return undefined;
    this.#isWanted = true;
    const onFirstWait = this.#onFirstWait;
    this.#onFirstWait = undefined;
    onFirstWait?.();
    return held.promise;
  };

  /**
   * Whether a write could proceed without waiting for peers. True if the gate is open, or if the first
   * write will make the store take a new id, which opens the gate.
   */
  get isReady(): boolean {
    return this.#held === undefined || this.#onFirstWait !== undefined;
  }

  get isHeld(): boolean {
    return this.#held !== undefined;
  }

  /**
   * Whether the gate is closed only because a refill (a bootstrap under a new id, to restore lost rows) has started,
   * and the first attempt to save the new id is still running.
   */
  get isHeldForRefill(): boolean {
    return this.isHeld && this.#isForRefill;
  }

  /** Closes the gate. */
  hold(isForRefill = false): void {
    this.#isForRefill = isForRefill && !this.isHeld;
    this.#held ??= newHold();
    if (this.#isRejected) this.refuse();
  }

  /** Keeps the gate closed until a write waits at it, and then calls `then`, which must cause the gate to open. */
  holdUntilWanted(then: () => void): void {
    if (this.#held === undefined) return;
    if (this.#isWanted) then();
    else this.#onFirstWait = then;
  }

  /** Keeps a write that waits at the closed gate from making the store take a new id. This undoes `holdUntilWanted`. */
  holdUnconditionally(): void {
    this.#onFirstWait = undefined;
  }

  /** Fails the writes that are currently waiting. The gate stays closed, and later writes wait again. */
  failWaiting(error: Error): void {
    if (this.#held === undefined || this.#isRejected) return;
    this.#held.reject(error);
    this.#held = newHold();
  }

  open(): void {
    if (this.#isRejected) return;
    const held = this.#held;
    this.#held = undefined;
    this.#onFirstWait = undefined;
    this.#isWanted = false;
    held?.resolve();
  }

  /**
   * Rejects the writes that wait at the gate and all that would wait later, because the node is stopping. A closed gate never opens
   * again.
   */
  refuse(): void {
    this.#isRejected = true;
    this.#onFirstWait = undefined;
    this.#held?.reject(
      new MeridianError('SHUTTING_DOWN', 'This node is stopping. Nothing was written. Try another node.'),
    );
  }
}

function newHold(): PromiseWithResolvers<void> {
  const hold = Promise.withResolvers<void>();
  // Without a handler, rejecting the promise while no write is waiting would cause an unhandled rejection.
  hold.promise.catch(() => undefined);
  return hold;
}
