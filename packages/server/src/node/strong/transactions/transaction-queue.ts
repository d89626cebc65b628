import { MeridianError } from '@meridian/core/base/errors';
import { type RecordKey, recordKey } from '@meridian/core/base/ids';
import {
  allTransactionKeys,
  bytesOfStep,
  TRANSACTION_BYTES_MAX,
  TRANSACTION_KEYS_MAX,
  type Transaction,
  type TransactionOutcome,
} from '@meridian/core/consensus/transactions/transaction';
import type { CancelTimer, Clock } from '../../../ports/clock.ts';
import { permitExpired } from '../../runtime/errors.ts';
import { KeyQueue } from '../../runtime/key-queue.ts';
import { STRONG_WRITE_BYTES_PENDING_MAX } from '../../runtime/limits.ts';
import { isOverloaded, type LoadWindow } from '../../runtime/load-window.ts';
import { hasWaitedTooLong, type QueuedRequest } from '../../runtime/waiting.ts';
import { MustReroute } from '../registers/proposing/operation-run.ts';
import { type FinishedAttempt, transactionTimeoutError } from './coordinator.ts';
import { type NamespaceCall, windowSlotsFor } from './dependencies.ts';

/** How many transactions may wait for their keys at one node. */
export const TRANSACTIONS_WAITING_MAX = 2_000;
const BATCH_SIZE_MAX = 128;
const TOO_MANY = 'Too many transactions are queued at this node. Nothing was written. Try again later.';

export interface QueuedTransaction {
  readonly transaction: Transaction;
  readonly call: NamespaceCall;
  /**
   * Whether the transaction must run on this node. The writes of a hot key are routed to one node, the key's *meeting
   * node*, so the queue may hand a transaction back to be routed there. The transaction stays:
   * - `unless-hot`: unless its keys are hot, and their meeting node is another node. This is the default.
   * - `unless-slow`: its sender chose this node as the meeting node. It stays unless this node is slow or replaced.
   * - `always`: forwarding it has failed, or another node has forwarded it here without naming a hot key.
   */
  readonly stays: 'unless-hot' | 'unless-slow' | 'always';
}

/** Runs a batch in one attempt. Returns an outcome per transaction, or `undefined` to hand the batch back. */
type Run = (batch: readonly QueuedTransaction[], call: NamespaceCall) => Promise<FinishedAttempt | undefined>;

export interface QueuedResult extends Pick<FinishedAttempt, 'values'> {
  readonly outcome: TransactionOutcome;
}

interface Job extends QueuedTransaction, QueuedRequest {
  readonly keys: readonly RecordKey[];
  readonly bytes: number;
  readonly outcome: PromiseWithResolvers<QueuedResult | undefined>;
  /** Cancels the timer for the job's deadline. A job gets a timer only once `#start` has left it waiting. */
  cancelTimer?: CancelTimer | undefined;
}

interface Batch {
  readonly jobs: Job[];
  readonly keys: Set<RecordKey>;
  bytes: number;
}

/**
 * Queues the transactions at this node, first come, first served on each key. An *attempt* is one try to commit, and
 * only one runs per key at a time. A hot key would thus commit only one transaction per round trip, so transactions
 * that share a key run as a *batch*, in one attempt. The queue is an optimization: correctness does not depend on it.
 */
export class TransactionQueue {
  readonly #clock: Clock;
  readonly #run: Run;
  /**
   * Limits the concurrent attempts to what the CPU can finish. The more keys an attempt has, the more *slots* it takes.
   */
  readonly #window: LoadWindow;
  /** The keys of the running attempts. */
  readonly #busyKeys = new Set<RecordKey>();
  readonly #queue = new KeyQueue<Job>();
  #bytes = 0;
  /** Whether a run of `#start` is scheduled. */
  #isStartScheduled = false;
  /** Whether the last run of `#start` left no free slot in `#window`, which means that the node is overloaded. */
  #wasWindowFull = false;
  /** Whether an attempt has ended since `#start` last ran. */
  #hasAttemptEnded = false;

  constructor(clock: Clock, window: LoadWindow, run: Run) {
    this.#clock = clock;
    this.#run = run;
    this.#window = window;
    window.onRoom = () => this.#wasWindowFull && this.#startSoon();
  }

  /** @throws RATE_LIMITED, or any error that `run` throws */
  async add(queued: QueuedTransaction): Promise<QueuedResult | undefined> {
    const { transaction, call } = queued;
    const bytes = transaction.steps.reduce((sum, step) => sum + bytesOfStep(step), 0);
    if (this.#isFull || this.#bytes + bytes > STRONG_WRITE_BYTES_PENDING_MAX)
      throw this.#wasWindowFull ? this.#window.rejectRequest(TOO_MANY) : new MeridianError('RATE_LIMITED', TOO_MANY);
    const keys = allTransactionKeys(transaction).map((key) => recordKey(call.namespace, key));
    const job: Job = {
      ...queued,
      deadline: call.deadline,
      leftOnArrivalMs: call.deadline.leftMs,
      keys,
      bytes,
      outcome: Promise.withResolvers(),
    };
    this.#queue.add(job);
    this.#startSoon();
    this.#bytes += bytes;
    try {
      return await job.outcome.promise;
    } finally {
      this.#bytes -= bytes;
    }
  }

  get #isFull(): boolean {
    const [first] = this.#queue.waiters;
    const { length } = this.#queue.waiters;
    const waitedMs = first && this.#wasWindowFull ? first.leftOnArrivalMs - first.deadline.leftMs : 0;
    return length >= TRANSACTIONS_WAITING_MAX || isOverloaded(length, waitedMs);
  }

  #startSoon(): void {
    if (!this.#isStartScheduled) this.#clock.soon(() => this.#start());
    this.#isStartScheduled = true;
  }

  /** Groups the waiting transactions whose keys are free into batches, and starts an attempt for each batch. */
  #start(): void {
    if (this.#hasAttemptEnded) this.#rejectOverdue();
    [this.#isStartScheduled, this.#hasAttemptEnded] = [false, false];
    const batchByKey = new Map<RecordKey, Batch>();
    let { freeSlots } = this.#window;
    // `isFirst`: no job that stays ahead in the queue needs any of this job's keys.
    const joinsBatch = (job: Job, isFirst: boolean): boolean => {
      if (!isFirst) return false;
      // An existing batch is filled even without room in the window, because a hot key gets only one attempt per round trip.
      if (freeSlots <= 0 && !job.keys.some((key) => batchByKey.has(key))) return false;
      const [batch = { jobs: [], keys: new Set<RecordKey>(), bytes: 0 }, secondBatch] = new Set(
        job.keys.flatMap((key) => batchByKey.get(key) ?? []),
      );
      if (secondBatch || job.keys.some((key) => this.#busyKeys.has(key)) || !fitsInBatch(job, batch)) return false;
      job.cancelTimer?.();
      batch.jobs.push(job);
      freeSlots += windowSlotsFor(batch.keys.size);
      batch.bytes += job.bytes;
      for (const key of job.keys) {
        batch.keys.add(key);
        batchByKey.set(key, batch);
      }
      freeSlots -= windowSlotsFor(batch.keys.size);
      return true;
    };
    if (freeSlots > 0) this.#queue.advance(joinsBatch);
    for (const job of this.#queue.waiters) if (!job.cancelTimer) this.#giveUpAtDeadline(job);
    for (const batch of new Set(batchByKey.values())) void this.#runBatch(batch);
    this.#wasWindowFull = freeSlots <= 0;
  }

  #giveUpAtDeadline(job: Job): void {
    job.cancelTimer = this.#clock.timer(job.call.deadline.leftMs, () => this.#giveUp(job));
  }

  /**
   * Rejects the jobs that have used over two thirds of their time in the queue, in two cases:
   * - The node is overloaded. Their attempts would time out with an unknown outcome.
   * - The newest job for one of their keys has much more time left (`hasWaitedTooLong`). Otherwise the queue could keep
   *   serving only jobs that are about to time out.
   */
  #rejectOverdue(): void {
    if (!this.#queue.waiters.some(({ cancelTimer }) => cancelTimer)) return;
    const lastJobByKey = new Map(this.#queue.waiters.flatMap((job) => job.keys.map((key) => [key, job] as const)));
    this.#queue.keepOnly((job) => {
      const isLate = this.#wasWindowFull && 3 * job.deadline.leftMs < job.leftOnArrivalMs;
      if (!isLate && !job.keys.some((key) => hasWaitedTooLong(job, lastJobByKey.get(key) as Job))) return true;
      job.cancelTimer?.();
      job.outcome.reject(isLate ? this.#window.rejectRequest(TOO_MANY) : transactionTimeoutError(job.call));
      return false;
    });
  }

  #giveUp(job: Job): void {
    this.#queue.remove(job);
    job.outcome.reject(transactionTimeoutError(job.call));
    this.#startSoon();
  }

  /**
   * Handles the jobs of an attempt that was given up without effect (`MustReroute`). Fails the forwarded jobs whose
   * senders may have stopped waiting, and puts the rest at the front of the queue.
   */
  #requeue(jobs: readonly Job[]): void {
    for (const job of jobs.toReversed()) {
      job.cancelTimer = undefined;
      if (isAbandonedBySender(job)) job.outcome.reject(permitExpired());
      else this.#queue.add(job, 0);
    }
  }

  async #runBatch({ jobs, keys }: Batch): Promise<void> {
    for (const key of keys) this.#busyKeys.add(key);
    this.#window.onBegin(windowSlotsFor(keys.size));
    const first = jobs.reduce((one, other) => (other.call.deadline.atMs < one.call.deadline.atMs ? other : one));
    try {
      const finishedAttempt = await this.#run(jobs, {
        ...first.call,
        isAbandonedBySender: () => jobs.some(isAbandonedBySender),
      });
      for (const [at, job] of jobs.entries())
        job.outcome.resolve(
          finishedAttempt && {
            outcome: finishedAttempt.outcomes[at] as TransactionOutcome,
            values: finishedAttempt.values,
          },
        );
    } catch (error) {
      if (error instanceof MustReroute) this.#requeue(jobs);
      else for (const job of jobs) job.outcome.reject(error);
    }
    for (const key of keys) this.#busyKeys.delete(key);
    this.#window.onEnd(windowSlotsFor(keys.size));
    this.#hasAttemptEnded = true;
    this.#startSoon();
  }
}

/** A forwarded write has a *permit*, which lasts only while its sender is certain to be waiting for the response. */
function isAbandonedBySender({ call }: Job): boolean {
  return call.deadline.isPermitExpired;
}

/**
 * Whether a transaction may join a batch. The whole batch fails at its earliest deadline, so a transaction joins only if its remaining time
 * is within a factor of two of the first transaction's.
 */
function fitsInBatch(job: Job, { jobs, keys, bytes }: Batch): boolean {
  const [first] = jobs;
  if (!first) return true;
  if (jobs.length >= BATCH_SIZE_MAX) return false;
  const [leftMs, firstLeftMs] = [job.call.deadline.leftMs, first.call.deadline.leftMs];
  const hasSimilarDeadline = leftMs <= 2 * firstLeftMs && firstLeftMs <= 2 * leftMs;
  return (
    hasSimilarDeadline &&
    keys.size + job.keys.length <= TRANSACTION_KEYS_MAX &&
    bytes + job.bytes <= TRANSACTION_BYTES_MAX
  );
}
