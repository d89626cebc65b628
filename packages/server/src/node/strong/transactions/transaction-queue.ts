import { MeridianError } from '@meridian/core/base/errors';
import { type RecordKey, recordKey } from '@meridian/core/base/ids';
import {
  bytesOfStep,
  keysOf,
  TRANSACTION_BYTES_MAX,
  TRANSACTION_KEYS_MAX,
  type Transaction,
  type TransactionOutcome,
} from '@meridian/core/consensus/transactions/transaction';
import type { CancelTimer, Clock } from '../../../ports/clock.ts';
import { CHANGE_BYTES_PENDING_MAX } from '../../runtime/limits.ts';
import { tooLate } from './coordinator.ts';
import type { NamespaceCall } from './parts.ts';

/** How many transactions may wait for their keys at one node. */
export const TRANSACTIONS_WAITING_MAX = 2_000;
const TOGETHER_MAX = 32;
/** A turn reserves keys for one client between its read for update and its commit. The turn expires after this time. */
const TURN_MS = 1_000;

export interface Queued {
  readonly transaction: Transaction;
  readonly call: NamespaceCall;
  /** Set for a read for update that asks for a turn: its keys then stay reserved for the commit with the same idempotency key. */
  readonly wantsTurn: boolean;
  /** Whether the transaction must run on this node, because it was forwarded here, or because forwarding it has failed. */
  readonly isForwarded: boolean;
}

/** Runs a batch of transactions in one attempt. Returns an outcome for each, or `undefined` if another node should run the batch. */
type Run = (group: readonly Queued[], call: NamespaceCall) => Promise<readonly TransactionOutcome[] | undefined>;

interface Job extends Queued {
  readonly keys: readonly RecordKey[];
  readonly bytes: number;
  readonly outcome: PromiseWithResolvers<TransactionOutcome | undefined>;
  cancelTimer?: CancelTimer;
}

interface Group {
  readonly jobs: Job[];
  readonly keys: Set<RecordKey>;
  bytes: number;
}

/**
 * Queues the transactions at this node, first come, first served on each key. Transactions that share a key are batched into one attempt,
 * because a hot key could otherwise commit only one transaction per round trip. The queue is an optimization: correctness does not depend
 * on it.
 */
export class TransactionQueue {
  readonly #clock: Clock;
  readonly #run: Run;
  readonly #busy = new Set<RecordKey>();
  /** The function that ends each current turn, by the key of its transaction's idempotency record. */
  readonly #turns = new Map<RecordKey, () => void>();
  #waiting: Job[] = [];
  #bytes = 0;
  #isDue = false;

  constructor(clock: Clock, run: Run) {
    this.#clock = clock;
    this.#run = run;
  }

  /** @throws RATE_LIMITED, and what `run` throws */
  async add(queued: Queued): Promise<TransactionOutcome | undefined> {
    const { transaction, call } = queued;
    const bytes = transaction.steps.reduce((sum, step) => sum + bytesOfStep(step), 0);
    if (this.#waiting.length >= TRANSACTIONS_WAITING_MAX || this.#bytes + bytes > CHANGE_BYTES_PENDING_MAX)
      throw new MeridianError(
        'RATE_LIMITED',
        'Too many transactions wait at this node. Nothing was written. Try again later.',
      );
    const keys = keysOf(transaction).map((key) => recordKey(call.namespace, key));
    const job: Job = { ...queued, keys, bytes, outcome: Promise.withResolvers() };
    if (this.endTurn(queued)) this.#waiting.unshift(job);
    else this.#waiting.push(job);
    this.#startSoon();
    this.#bytes += bytes;
    try {
      return await job.outcome.promise;
    } finally {
      this.#bytes -= bytes;
    }
  }

  hasTurn(queued: Pick<Queued, 'transaction' | 'call'>): boolean {
    const name = turnOf(queued);
    return name !== undefined && this.#turns.has(name);
  }

  /** Ends the turn that belongs to the transaction's idempotency key, and returns whether there was one. */
  endTurn(queued: Pick<Queued, 'transaction' | 'call'>): boolean {
    const name = turnOf(queued);
    const end = name && this.#turns.get(name);
    if (end) end();
    return Boolean(end);
  }

  #startSoon(): void {
    if (!this.#isDue) this.#clock.soon(() => this.#start());
    this.#isDue = true;
  }

  #start(): void {
    this.#isDue = false;
    const blocked = new Set<RecordKey>();
    const groupOf = new Map<RecordKey, Group>();
    this.#waiting = this.#waiting.filter((job) => {
      const [group = { jobs: [], keys: new Set<RecordKey>(), bytes: 0 }, another] = new Set(
        job.keys.flatMap((key) => groupOf.get(key) ?? []),
      );
      if (another || job.keys.some((key) => this.#busy.has(key) || blocked.has(key)) || !fits(job, group)) {
        for (const key of job.keys) blocked.add(key);
        job.cancelTimer ??= this.#clock.timer(job.call.deadline.leftMs, () => this.#giveUp(job));
        return true;
      }
      job.cancelTimer?.();
      group.jobs.push(job);
      group.bytes += job.bytes;
      for (const key of job.keys) {
        group.keys.add(key);
        groupOf.set(key, group);
      }
      return false;
    });
    for (const group of new Set(groupOf.values())) void this.#work(group);
  }

  #giveUp(job: Job): void {
    this.#waiting = this.#waiting.filter((other) => other !== job);
    job.outcome.reject(tooLate(job.call));
    this.#startSoon();
  }

  async #work({ jobs, keys }: Group): Promise<void> {
    for (const key of keys) this.#busy.add(key);
    const release = (): void => {
      for (const key of keys) this.#busy.delete(key);
      this.#startSoon();
    };
    const first = jobs.reduce((one, other) => (other.call.deadline.atMs < one.call.deadline.atMs ? other : one));
    try {
      const outcomes = await this.#run(jobs, first.call);
      const turn = first.wantsTurn && outcomes?.[0]?.kind === 'applied' ? turnOf(first) : undefined;
      if (turn) this.#giveTurn(turn, release);
      else release();
      for (const [at, job] of jobs.entries()) job.outcome.resolve(outcomes?.[at]);
    } catch (error) {
      release();
      for (const job of jobs) job.outcome.reject(error);
    }
  }

  #giveTurn(name: RecordKey, release: () => void): void {
    const end = (): void => {
      cancelTimer();
      this.#turns.delete(name);
      release();
    };
    const cancelTimer = this.#clock.timer(TURN_MS, end);
    this.#turns.set(name, end);
  }
}

function turnOf({
  transaction: { idempotencyRecord },
  call,
}: Pick<Queued, 'transaction' | 'call'>): RecordKey | undefined {
  return idempotencyRecord && recordKey(call.namespace, idempotencyRecord.key);
}

/**
 * Whether a transaction may join a batch. The whole batch fails at its earliest deadline, so a transaction joins only if its remaining time
 * is within a factor of two of the first transaction's.
 */
function fits(job: Job, { jobs, keys, bytes }: Group): boolean {
  const [first] = jobs;
  if (!first) return true;
  if (first.wantsTurn || job.wantsTurn || jobs.length >= TOGETHER_MAX) return false;
  const [leftMs, firstLeftMs] = [job.call.deadline.leftMs, first.call.deadline.leftMs];
  const isAlike = leftMs <= 2 * firstLeftMs && firstLeftMs <= 2 * leftMs;
  return isAlike && keys.size + job.keys.length <= TRANSACTION_KEYS_MAX && bytes + job.bytes <= TRANSACTION_BYTES_MAX;
}
