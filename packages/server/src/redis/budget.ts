import { MeridianError } from '@meridian/core/base/errors';
import { WorkQueue } from '../admission/time-slices.ts';
import { ByteSemaphore } from './byte-semaphore.ts';
import type { FrontEnd } from './front-end.ts';
import { LARGE_BYTES } from './limits.ts';
import { rejection } from './protocol/replies.ts';

/** Aborts an attempt that has to wait for memory. Clients never see this error. */
const NO_MEMORY = new MeridianError('RATE_LIMITED', 'The read waits for memory, and is then repeated.');

/**
 * Declares the total bytes of values that an attempt is about to hold. It throws if that much memory
 * is not available, and the exception must abort the attempt.
 */
export type Reserve = (bytes: number) => void;

/** Work that reads or builds values. It must change nothing before its last call of `reserve`, because it may be retried. */
export type BudgetedWork<Result> = (reserve: Reserve) => Result | Promise<Result>;

/** The bytes that one attempt holds, and the bytes that it last requested. */
interface Reservation {
  bytes: number;
  wantedBytes: number;
}

/**
 * The time and memory budget for one connection's commands. A short command can read or build a
 * maximum-size value, so the budget counts values and not commands.
 */
export class Budget {
  readonly queue: WorkQueue;
  /** The bytes of replies that are being assembled. */
  gatheredBytes = 0;
  /** Whether the connection is closed, so that nobody waits for its replies. */
  isGone = false;
  /** Set by the connection, which then recounts `gatheredBytes`, and starts further commands if allowed. */
  onChange: (() => void) | undefined;
  readonly #frontEnd: Pick<FrontEnd, 'limits' | 'memory'>;
  readonly #own: ByteSemaphore;
  #unsentBytes = 0;
  #waiting = 0;

  constructor(frontEnd: Pick<FrontEnd, 'limits' | 'memory'>) {
    const { workMsMax, connectionBytesMax } = frontEnd.limits;
    this.#frontEnd = frontEnd;
    this.#own = new ByteSemaphore(connectionBytesMax);
    const error = (): Error =>
      rejection(
        'VALUE_TOO_LARGE',
        `A command may process one key for at most ${workMsMax} ms. Nothing was written. Ask for less at once.`,
      );
    this.queue = new WorkQueue({ msMax: workMsMax, error }, () => this.onChange?.());
  }

  /** Whether commands are waiting for time or memory. No further commands should start then. */
  get isSpent(): boolean {
    return this.#waiting > 0 || this.queue.isBusy;
  }

  /** Adds to `gatheredBytes`. A negative number releases bytes. */
  gather(bytes: number): void {
    this.gatheredBytes += bytes;
    this.onChange?.();
  }

  /**
   * Sets the bytes of replies that the client has yet to read. As backpressure, no large values are read
   * for a client that does not consume them.
   */
  setUnsent(bytes: number): void {
    if (bytes === this.#unsentBytes) return;
    const more = bytes - this.#unsentBytes;
    this.#unsentBytes = bytes;
    this.#own.add(more);
  }

  /**
   * Runs an attempt, and holds the memory that it reserves until it ends. If the memory is not available, the attempt is retried
   * once it is. A waiting attempt therefore holds neither a value nor a key lock, so no deadlock is possible.
   * @throws RATE_LIMITED if the attempt has waited for other connections so long that the client may have given up
   */
  withMemory<Result>(
    attempt: BudgetedWork<Result>,
    held: Reservation = { bytes: 0, wantedBytes: 0 },
  ): Result | Promise<Result> {
    let result: Result | Promise<Result>;
    try {
      result = attempt((bytes) => this.#reserve(held, bytes));
    } catch (thrown) {
      return this.#failed(attempt, held, thrown);
    }
    if (!(result instanceof Promise)) return this.#released(held, result);
    return result.then(
      (later) => this.#released(held, later),
      (thrown: unknown) => this.#failed(attempt, held, thrown),
    );
  }

  #reserve(held: Reservation, bytes: number): void {
    const more = bytes - held.bytes;
    if (bytes < LARGE_BYTES || more <= 0) return;
    held.wantedBytes = bytes;
    if (!this.#own.has(more) || !this.#frontEnd.memory.has(more)) throw NO_MEMORY;
    this.#add(held, more);
  }

  #add(held: Reservation, bytes: number): void {
    held.bytes += bytes;
    this.#own.add(bytes);
    this.#frontEnd.memory.add(bytes);
  }

  #released<Result>(held: Reservation, result: Result): Result {
    if (held.bytes > 0) this.#add(held, -held.bytes);
    return result;
  }

  #failed<Result>(attempt: BudgetedWork<Result>, held: Reservation, thrown: unknown): Promise<Result> {
    this.#released(held, undefined);
    if (thrown !== NO_MEMORY) throw thrown;
    return this.#repeated(attempt, held);
  }

  async #repeated<Result>(attempt: BudgetedWork<Result>, held: Reservation): Promise<Result> {
    this.#waiting += 1;
    const beganAtMs = performance.now();
    await this.#own.take(held.wantedBytes);
    const queuedAtMs = performance.now();
    await this.#frontEnd.memory.take(held.wantedBytes);
    held.bytes = held.wantedBytes;
    this.#waiting -= 1;
    // A client that is still connected expects to wait for its own earlier commands, so that time does not count.
    if (performance.now() - (this.isGone ? beganAtMs : queuedAtMs) > this.#frontEnd.limits.operationTimeoutMs)
      throw this.#released(held, tooManyValues());
    return this.queue.call(() => this.withMemory(attempt, held));
  }
}

function tooManyValues(): MeridianError {
  return new MeridianError(
    'RATE_LIMITED',
    'Too many commands on large values wait for memory. Nothing was done. Try again later.',
  );
}
