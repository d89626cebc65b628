import { MeridianError } from '@meridian/core/base/errors';
import { WorkQueue } from '../admission/time-slices.ts';
import { ByteSemaphore } from './byte-semaphore.ts';
import type { FrontEnd } from './front-end.ts';
import { LARGE_BYTES } from './limits.ts';
import { rejection } from './protocol/replies.ts';

/** Ends an attempt that has to wait for memory. Clients never see it. */
const NO_MEMORY = new MeridianError('RATE_LIMITED', 'The read waits for memory, and is then repeated.');

/** Says how many bytes of values an attempt is about to hold in all. It throws if they are not free, and that must end the attempt. */
export type Reserve = (bytes: number) => void;

/** Reads or makes values. It must change nothing before its last call of `reserve`, because it may be repeated. */
export type BudgetedWork<Result> = (reserve: Reserve) => Result | Promise<Result>;

/** The bytes that one attempt has, and those that it has asked for last. */
interface Reservation {
  bytes: number;
  wantedBytes: number;
}

/**
 * The time and memory that the commands of one connection may take. A short command can read or make a value of the largest size, so
 * this counts values and not commands.
 */
export class Budget {
  readonly queue: WorkQueue;
  /** Of answers that are being put together. */
  gatheredBytes = 0;
  /** Its connection is closed, so nobody waits for its answers. */
  isGone = false;
  /** Set by the connection, which then counts `gatheredBytes` anew, and begins further commands if it may. */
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

  /** Whether commands wait for time or memory. Further ones should not begin then. */
  get isSpent(): boolean {
    return this.#waiting > 0 || this.queue.isBusy;
  }

  /** With a negative number, it gives bytes back. */
  gather(bytes: number): void {
    this.gatheredBytes += bytes;
    this.onChange?.();
  }

  /** Says how many bytes of answers only wait for the client. No large values are read for a client that does not take them. */
  setUnsent(bytes: number): void {
    if (bytes === this.#unsentBytes) return;
    const more = bytes - this.#unsentBytes;
    this.#unsentBytes = bytes;
    this.#own.add(more);
  }

  /**
   * Runs an attempt, and holds what it reserves until it ends. If that is not free, the attempt is repeated once it is. So whoever waits
   * holds neither a value nor the lock of a key, and no two can wait for each other.
   * @throws RATE_LIMITED if it has waited for others so long that the client may have given up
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
    // A client that is still there expects to wait for its own earlier commands.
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
