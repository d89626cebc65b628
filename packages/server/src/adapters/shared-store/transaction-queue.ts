// Group commit for a shared store: batches queued updates into database transactions.
// An *update* reads and changes records through its `decide` function. An *amendment* changes only the store's own
// state: its id, its metadata entries, or its replication positions (how far it has merged each other store's writes).
// A queued update or amendment is a *request*. Transactions are numbered by `version`.

import type { RecordKey } from '@meridian/core/base/ids';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import {
  type Decide,
  StoreFailedError,
  StoreMismatchError,
  type TransactionRef,
  type UpdateQueue,
} from '../../ports/store.ts';
import type { Amendment } from '../amendments.ts';
import { type BatchedUpdate, COMMIT_KEYS_MAX, CommitBatch, type CommitChanges } from '../commit-batch.ts';
import { LOST_TRANSACTIONS_MESSAGE } from './read-batches.ts';
import { hasMismatch, recordMismatch } from './records-marker.ts';
import type { SharedDatabase, SharedState, SharedTransaction, StateReadResult } from './shared-database.ts';

/** Running a request fills in its outcome: `result` (the error if `hasFailed`), and whether it `onlyRemoves` rows. */
interface Request extends BatchedUpdate {
  /** Whether the request goes to the front of the queue, and runs even while the queue is paused. */
  readonly hasPriority: boolean;
  readonly resolve: (result: never) => void;
  readonly reject: (failure: unknown) => void;
}

export interface TransactionQueueOptions {
  readonly database: Pick<SharedDatabase, 'transact'>;
  readonly clock: Clock;
  /** The latest transaction known to this node. */
  readonly latestTransaction: () => TransactionRef;
  /** Resolves once `latestTransaction` includes the transactions known to the other nodes. Never rejects. */
  readonly checkForLossWithOtherNodes: () => Promise<void>;
  /**
   * Checks the state that a transaction has found. Returns whether records may be written: false once the database has
   * lost commits, as in a restore, until an amendment gives the store a new id.
   */
  readonly checkLockedState: (state: StateReadResult) => boolean;
  /** Called when a transaction is durable, before its updates resolve. `changes` is `undefined` if it wrote nothing. */
  readonly onTransactionDurable: (state: SharedState, changes: CommitChanges | undefined) => void;
}

/**
 * Clients that just got a response usually write again at once. The next transaction waits this long to include their
 * writes, because a transaction is expensive, however little it writes. The wait is longer than those requests need to
 * arrive, and shorter than a transaction takes.
 */
const GATHER_MS = 1;
/**
 * With this many writing clients or more, a transaction serves half of them. Meanwhile, the others get responses and
 * send their next requests. With fewer writers, a second transaction costs more than it gains.
 */
const HALVE_BATCH_FROM_WRITERS = 40;
const NO_KEYS: readonly RecordKey[] = [];
/**
 * The queue limit, counted in requests plus their keys. A transaction is full at `COMMIT_KEYS_MAX` (1,024), or 512
 * single-key updates, so the queue holds 32,768 of those. The node's own limit on writes is lower, and gives clients a
 * clearer error.
 */
const QUEUE_SIZE_MAX = 64 * COMMIT_KEYS_MAX;
/** Transactions take milliseconds. A transaction that fails after this time was retried or hung, so the database is unavailable. */
const UNAVAILABLE_AFTER_MS = 1_000;
/** How many bytes a transaction should read. More would use much memory, and make other nodes wait. */
const READ_BYTES_MAX = 32 * 1024 * 1024;
/** The key limit for the first transaction, before the size of any record is known: 256 MiB if all keys had the largest value. */
const FIRST_KEYS_MAX = 32;
/** Stops the adaptive key limit from growing forever. It limits no transaction: `COMMIT_KEYS_MAX` applies first. */
const KEY_LIMIT_CEILING = 2 * COMMIT_KEYS_MAX;

/**
 * Thrown if a transaction reads, say, version 7 of the state, while this node has meanwhile heard of version 8.
 * The transaction is retried, which shows whether the database has version 8.
 */
class NewerStateKnown extends Error {
  override readonly name = 'NewerStateKnown';
}

/**
 * Batches the updates that arrive during one transaction into the next. No update resolves or rejects before its transaction is
 * durable, not even an update that failed or wrote nothing: it may have read what other updates wrote in the same transaction.
 */
export class DatabaseTransactionQueue implements UpdateQueue {
  readonly #options: TransactionQueueOptions;
  #queue: Request[] = [];
  /** The size of the queue, counted as in `QUEUE_SIZE_MAX`. */
  #queueSize = 0;
  /** The adaptive key limit: how many keys a transaction may read, to stay near `READ_BYTES_MAX`. */
  #readKeysMax = FIRST_KEYS_MAX;
  /** Only one transaction runs at a time. A second would wait for the first, contain fewer updates, and delay other nodes. */
  #isRunning = false;
  #isScheduled = false;
  /**
   * How many of the clients that just got a response are expected to write again. Clients that wait for
   * each response write again immediately.
   */
  #expectedWriters = 0;
  #cancelGather: CancelTimer | undefined;
  #isPaused = false;
  #isClosed = false;
  #whenIdle: (() => void)[] = [];

  constructor(options: TransactionQueueOptions) {
    this.#options = options;
  }

  /**
   * Queues an update. Rejects immediately if the queue is full. An update without keys is always accepted, because it
   * only records replication progress.
   * @throws StoreFailedError, StoreFullError, or the error that `decide` throws
   */
  update<Result>(keys: readonly RecordKey[], decide: Decide<Result>): Promise<Result> {
    return this.#enqueue(keys, decide, undefined);
  }

  /** A backup that falls behind pauses the queue. Requests then wait, except those of `updateFirst`. */
  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused && !this.#isClosed;
    this.#schedule();
  }

  /** Queues an update without keys, with `hasPriority` set to `true`. */
  updateFirst(decide: Decide<void>): Promise<void> {
    return this.#enqueue(NO_KEYS, decide, undefined, true);
  }

  /** Resolves when the amendment is durable. Amendments are rare, and a store under load needs them, so a full queue never rejects them. */
  amend<Result>(amendment: Amendment<Result>): Promise<Result> {
    return this.#enqueue(NO_KEYS, undefined, amendment);
  }

  /**
   * Rejects new updates. Resolves when all earlier updates are settled. If the database is unavailable,
   * they fail with the first transaction that fails.
   */
  close(): Promise<void> {
    this.#isClosed = true;
    if (this.#isPaused) this.setPaused(false);
    if (!this.#isRunning && this.#queue.length === 0) return Promise.resolve();
    return new Promise((resolve) => this.#whenIdle.push(resolve));
  }

  /** An update has only `decide`, and an amendment has only `amend`. */
  #enqueue<Result>(
    keys: readonly RecordKey[],
    decide: Decide<Result> | undefined,
    amend: Amendment | undefined,
    hasPriority = false,
  ): Promise<Result> {
    return new Promise<Result>((resolve, reject) => {
      if (this.#isClosed) {
        reject(new StoreFailedError('the store is closed, because the node is stopping; retry at another node'));
        return;
      }
      if (keys.length > 0 && this.#queueSize >= QUEUE_SIZE_MAX) {
        reject(
          new StoreFailedError(
            'too many writes are queued for the database; nothing was written; retry later, and check the load of the database',
          ),
        );
        return;
      }
      const request = {
        keys,
        decide,
        amend,
        hasPriority,
        resolve,
        reject,
        result: undefined,
        hasFailed: false,
        onlyRemoves: false,
      };
      if (hasPriority) this.#queue.unshift(request);
      else this.#queue.push(request);
      this.#queueSize += sizeOf(request);
      if (this.#expectedWriters > 0) this.#expectedWriters -= 1;
      this.#schedule();
    });
  }

  get #hasRunnableRequest(): boolean {
    const next = this.#queue[0];
    return next !== undefined && (next.hasPriority || !this.#isPaused);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isRunning || !this.#hasRunnableRequest) return;
    if (this.#queue.length < this.#targetBatchSize()) {
      this.#cancelGather ??= this.#options.clock.timer(GATHER_MS, () => {
        this.#expectedWriters = 0;
        this.#schedule();
      });
      return;
    }
    this.#cancelGather?.();
    this.#cancelGather = undefined;
    this.#isScheduled = true;
    this.#options.clock.soon(() => {
      this.#isScheduled = false;
      if (this.#hasRunnableRequest) this.#beginTransaction();
    });
  }

  /** How many updates the next transaction should have. */
  #targetBatchSize(): number {
    if (this.#isPaused) return 1;
    const writers = this.#queue.length + this.#expectedWriters;
    return writers < HALVE_BATCH_FROM_WRITERS ? writers : Math.ceil(writers / 2);
  }

  #beginTransaction(): void {
    const nextBatch = this.#takeBatch();
    const keys = [...nextBatch.keys];
    let { requests } = nextBatch;
    const { database, clock, latestTransaction, checkForLossWithOtherNodes, onTransactionDurable } = this.#options;
    const beganAtMs = clock.monotonicMs();
    let changes: CommitChanges | undefined;
    let bytesPerKey: number | undefined;
    this.#isRunning = true;
    const decide = (transaction: SharedTransaction): CommitChanges | undefined => {
      const decision = this.#runRequests(transaction, requests);
      // If a large update leaves no room for the rest, they come first in the next transaction.
      this.#requeue(requests.slice(decision.ran));
      requests = requests.slice(0, decision.ran);
      changes = decision.changes;
      bytesPerKey = averageBytesPerKey(transaction, keys, requests, changes);
      return changes;
    };
    database
      .transact(keys, decide, (isReconnected) =>
        isReconnected ? checkForLossWithOtherNodes().then(latestTransaction) : latestTransaction(),
      )
      .then(
        (state) => {
          onTransactionDurable(state, changes);
          for (const request of requests) settle(request);
          this.#adaptKeyLimit(keys.length, bytesPerKey);
          this.#onTransactionEnded(requests.length);
        },
        (failure: unknown) => {
          if (failure instanceof NewerStateKnown) {
            this.#requeue(requests);
            this.#onTransactionEnded(0);
            return;
          }
          for (const request of requests) request.reject(failure);
          this.#adaptKeyLimit(keys.length, bytesPerKey);
          if (failure instanceof StoreFailedError) this.#onStoreFailed(failure, clock.monotonicMs() - beganAtMs);
          this.#onTransactionEnded(0);
        },
      );
  }

  /**
   * A slow failure means that the database is unavailable, so all queued updates are rejected too, unwritten. If they
   * stayed queued, each transaction would fail at most 512 of them after five seconds of retries, while thousands more
   * arrive, and clients would time out before they got an error.
   * After an immediate failure, the queued updates are still attempted, unless the queue is closing.
   */
  #onStoreFailed(cause: StoreFailedError, tookMs: number): void {
    if (tookMs < UNAVAILABLE_AFTER_MS && !this.#isClosed) return;
    const failure = new StoreFailedError(
      'the database is unavailable; nothing was written; retry when the database is back',
      { cause },
    );
    for (const request of this.#queue.splice(0)) request.reject(failure);
    this.#queueSize = 0;
  }

  /**
   * Adapts the key limit. It drops immediately to the number of keys that fits records of this size. It grows only by the number
   * of keys just read, so the next transaction reads at most twice as many.
   * If the transaction failed before reading its records, they may have been too large, so the limit becomes half the
   * number of its keys.
   */
  #adaptKeyLimit(keys: number, bytesPerKey: number | undefined): void {
    if (keys === 0) return;
    const keysThatFit = bytesPerKey === undefined ? keys / 2 : READ_BYTES_MAX / Math.max(1, bytesPerKey);
    this.#readKeysMax = Math.min(Math.max(1, Math.floor(keysThatFit)), this.#readKeysMax + keys, KEY_LIMIT_CEILING);
  }

  #onTransactionEnded(clientsServed: number): void {
    this.#isRunning = false;
    this.#expectedWriters = clientsServed;
    this.#schedule();
    if (this.#queue.length > 0) return;
    for (const resolve of this.#whenIdle.splice(0)) resolve();
  }

  #takeBatch(): { readonly requests: Request[]; readonly keys: ReadonlySet<RecordKey> } {
    const keys = new Set<RecordKey>();
    const batchSize = this.#targetBatchSize();
    let size = 0;
    let count = 0;
    for (const request of this.#queue) {
      if (
        count === batchSize ||
        size >= COMMIT_KEYS_MAX ||
        (count > 0 && keys.size + request.keys.length > this.#readKeysMax)
      )
        break;
      for (const key of request.keys) keys.add(key);
      size += sizeOf(request);
      count += 1;
    }
    this.#queueSize -= size;
    return { requests: this.#queue.splice(0, count), keys };
  }

  #requeue(requests: readonly Request[]): void {
    this.#queue.unshift(...requests);
    for (const request of requests) this.#queueSize += sizeOf(request);
  }

  /** Runs the requests, and returns how many ran. If a request is large, the rest wait for the next transaction. */
  #runRequests(
    transaction: SharedTransaction,
    requests: readonly Request[],
  ): { changes: CommitChanges | undefined; ran: number } {
    // Example: this node knew version 7 when the attempt began, and the database has it (`hasKnownTransaction`). Since
    // then the node has heard of version 8, which this state lacks. Either the database has lost commits, or this
    // attempt's database session has ended and other nodes have committed after it. A retry shows which.
    if (
      transaction.state.hasKnownTransaction &&
      lacksKnownTransaction(transaction.state, this.#options.latestTransaction())
    )
      throw new NewerStateKnown();
    const isWritable = this.#options.checkLockedState(transaction.state);
    const batch = new CommitBatch(transaction, transaction.state);
    const isMismatched = hasMismatch(transaction.state);
    if (isMismatched) batch.amend((draft) => recordMismatch(draft, transaction.highestRowSequence));
    let ran = 0;
    for (const request of requests) {
      if (ran > 0 && batch.isFull) break;
      request.hasFailed = false;
      request.result = undefined;
      if (isMismatched && !request.keys.every(isInCatalog)) fail(request, new StoreMismatchError());
      else if (isWritable || !request.decide) batch.run(request);
      else fail(request, new StoreFailedError(LOST_TRANSACTIONS_MESSAGE));
      ran += 1;
    }
    return { changes: batch.changes(), ran };
  }
}

/**
 * Whether the database, whose latest transaction is `found`, lacks `seen`. `found` was read under the store's lock, so
 * no node should have committed after it. `id` is the store's id, and `transaction` is a transaction's unique name.
 */
function lacksKnownTransaction(found: TransactionRef, seen: TransactionRef): boolean {
  if (found.id !== seen.id) return false;
  return found.version < seen.version || (found.version === seen.version && found.transaction !== seen.transaction);
}

function sizeOf({ keys }: BatchedUpdate): number {
  return 1 + keys.length;
}

/** The average bytes per key read or written, whichever is larger, because written records are read the next time. */
function averageBytesPerKey(
  transaction: SharedTransaction,
  keys: readonly RecordKey[],
  requestsRun: readonly BatchedUpdate[],
  changes: CommitChanges | undefined,
): number {
  let bytesRead = 0;
  for (const key of keys) bytesRead += transaction.read(key)?.record.length ?? 0;
  let bytesWritten = 0;
  for (const { record } of changes?.rows ?? []) bytesWritten += record.length;
  let keysOfRequestsRun = 0;
  for (const request of requestsRun) keysOfRequestsRun += request.keys.length;
  return Math.max(bytesRead / Math.max(1, keys.length), bytesWritten / Math.max(1, keysOfRequestsRun));
}

function settle(request: Request): void {
  if (request.hasFailed) request.reject(request.result);
  else request.resolve(request.result as never);
}

function fail(request: Request, failure: Error): void {
  request.hasFailed = true;
  request.result = failure;
}
