import { MeridianError } from '@meridian/core/base/errors';
import { WorkQueue } from '../admission/time-slices.ts';
import { ByteSemaphore } from './byte-semaphore.ts';
import type { FrontEnd } from './front-end.ts';
import { LARGE_BYTES } from './limits.ts';
import { rejection } from './protocol/replies.ts';

/** Aborts an *attempt* (one run of a command's work) that has to wait for memory. Clients never see this error. */
const NO_MEMORY = new MeridianError(
  'RATE_LIMITED',
  'The node is short of memory for the values of this command. The command is retried automatically when memory is free.',
);

/**
 * Declares the total bytes of values that an attempt is about to hold. It throws if that much memory
 * is not available, and the exception must abort the attempt.
 */
export type Reserve = (bytes: number) => void;

/**
 * Work that reads or builds values. It must change nothing before its last call of `reserve`, because it may be
 * retried.
 */
export type BudgetedWork<Result> = (reserve: Reserve) => Result | Promise<Result>;

/** The bytes that one attempt holds, and the bytes that it last requested. */
interface HeldMemory {
  bytes: number;
  wantedBytes: number;
}

/**
 * The time and memory budget for the commands of one Redis connection. Even a short command, such as GET, can read or
 * build a maximum-size value, so the budget counts the bytes of values and not of commands. A large value needs room
 * both in the connection's memory and in the memory that all connections share (`frontEnd.memory`).
 */
export class Budget {
  /** Runs the connection's work in time slices. */
  readonly queue: WorkQueue;
  /** The bytes of replies that are being assembled. */
  assemblingReplyBytes = 0;
  /** Whether the connection is closed, so that nobody waits for its replies. */
  isConnectionClosed = false;
  /** Set by the connection, which then recounts `assemblingReplyBytes`, and starts further commands if allowed. */
  onChange: (() => void) | undefined;
  readonly #frontEnd: Pick<FrontEnd, 'limits' | 'memory'>;
  readonly #connectionMemory: ByteSemaphore;
  #unsentBytes = 0;
  #attemptsWaitingForMemory = 0;

  constructor(frontEnd: Pick<FrontEnd, 'limits' | 'memory'>) {
    const { workMsMax, connectionBytesMax } = frontEnd.limits;
    this.#frontEnd = frontEnd;
    this.#connectionMemory = new ByteSemaphore(connectionBytesMax);
    const error = (): Error =>
      rejection(
        'VALUE_TOO_LARGE',
        `A command may process one key for at most ${workMsMax} ms. Nothing was written. Split it into smaller commands.`,
      );
    this.queue = new WorkQueue({ msMax: workMsMax, error }, () => this.onChange?.());
  }

  /** Whether commands are waiting for time or memory. No further commands should start then. */
  get isExhausted(): boolean {
    return this.#attemptsWaitingForMemory > 0 || this.queue.isBusy;
  }

  /** Adds to `assemblingReplyBytes`. A negative number releases bytes. */
  addAssemblingBytes(bytes: number): void {
    this.assemblingReplyBytes += bytes;
    this.onChange?.();
  }

  /**
   * Sets the bytes of replies that the client has yet to read. As backpressure, no large values are read
   * for a client that does not consume them.
   */
  setUnsentBytes(bytes: number): void {
    if (bytes === this.#unsentBytes) return;
    const extraBytes = bytes - this.#unsentBytes;
    this.#unsentBytes = bytes;
    this.#connectionMemory.add(extraBytes);
  }

  /**
   * Runs an attempt, and holds the memory that it reserves until it ends. If the memory is not available, the attempt
   * is retried once it is. A waiting attempt therefore holds neither a value nor a key lock, so no deadlock is
   * possible.
   * @throws RATE_LIMITED if the attempt has waited for other connections so long that the client may have given up
   */
  withMemory<Result>(
    attempt: BudgetedWork<Result>,
    heldMemory: HeldMemory = { bytes: 0, wantedBytes: 0 },
  ): Result | Promise<Result> {
    let result: Result | Promise<Result>;
    try {
      result = attempt((bytes) => this.#reserve(heldMemory, bytes));
    } catch (thrown) {
      return this.#retryOrThrow(attempt, heldMemory, thrown);
    }
    if (!(result instanceof Promise)) return this.#release(heldMemory, result);
    return result.then(
      (resolvedResult) => this.#release(heldMemory, resolvedResult),
      (thrown: unknown) => this.#retryOrThrow(attempt, heldMemory, thrown),
    );
  }

  #reserve(heldMemory: HeldMemory, bytes: number): void {
    const extraBytes = bytes - heldMemory.bytes;
    if (bytes < LARGE_BYTES || extraBytes <= 0) return;
    heldMemory.wantedBytes = bytes;
    if (!this.#connectionMemory.canAcquire(extraBytes) || !this.#frontEnd.memory.canAcquire(extraBytes))
      throw NO_MEMORY;
    this.#add(heldMemory, extraBytes);
  }

  #add(heldMemory: HeldMemory, bytes: number): void {
    heldMemory.bytes += bytes;
    this.#connectionMemory.add(bytes);
    this.#frontEnd.memory.add(bytes);
  }

  #release<Result>(heldMemory: HeldMemory, result: Result): Result {
    if (heldMemory.bytes > 0) this.#add(heldMemory, -heldMemory.bytes);
    return result;
  }

  #retryOrThrow<Result>(attempt: BudgetedWork<Result>, heldMemory: HeldMemory, thrown: unknown): Promise<Result> {
    this.#release(heldMemory, undefined);
    if (thrown !== NO_MEMORY) throw thrown;
    return this.#retryWithMemory(attempt, heldMemory);
  }

  async #retryWithMemory<Result>(attempt: BudgetedWork<Result>, heldMemory: HeldMemory): Promise<Result> {
    this.#attemptsWaitingForMemory += 1;
    const beganAtMs = performance.now();
    await this.#connectionMemory.acquire(heldMemory.wantedBytes);
    const queuedAtMs = performance.now();
    await this.#frontEnd.memory.acquire(heldMemory.wantedBytes);
    heldMemory.bytes = heldMemory.wantedBytes;
    this.#attemptsWaitingForMemory -= 1;
    // The first wait was for the client's own earlier commands. It counts only if the client has disconnected.
    if (
      performance.now() - (this.isConnectionClosed ? beganAtMs : queuedAtMs) >
      this.#frontEnd.limits.operationTimeoutMs
    )
      throw this.#release(heldMemory, tooManyValues());
    return this.queue.call(() => this.withMemory(attempt, heldMemory));
  }
}

function tooManyValues(): MeridianError {
  return new MeridianError(
    'RATE_LIMITED',
    'Too many commands on large values wait for memory. Nothing was done. Try again later.',
  );
}
