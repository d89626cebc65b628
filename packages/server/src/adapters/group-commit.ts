import { appended } from '@meridian/core/base/appended';
import type { RecordKey } from '@meridian/core/base/ids';
import {
  type Decide,
  type RowChange,
  type StoreCommit,
  StoreFailedError,
  StoreFullError,
  type UpdateQueue,
} from '../ports/store.ts';
import type { Amendment } from './amendments.ts';
import {
  type BatchedUpdate,
  CommitBatch,
  type CommitChanges,
  type RowSource,
  type StoreState,
} from './commit-batch.ts';

/** The storage that a group commit reads from and writes to. */
export interface CommitTarget extends RowSource {
  /**
   * Makes `changes` durable, and then visible to `read`.
   * @throws StoreFullError, StoreFailedError; none of the changes is visible then
   */
  commit(changes: CommitChanges): Promise<void>;
  /** Loads the rows into memory in the background if `read` would have to wait for the disk. Never rejects. */
  prefetch?(keys: readonly RecordKey[]): Promise<unknown> | undefined;
}

export interface GroupCommitOptions {
  readonly target: CommitTarget;
  readonly state: StoreState;
  /** Schedules a function to run after the current event loop iteration, so that the updates of that iteration share a commit. */
  readonly soon: (fire: () => void) => void;
  readonly onError: (error: unknown) => void;
}

interface Request extends BatchedUpdate {
  /** Whether the request goes to the front of the queue, and runs even while the queue is paused. */
  readonly isFirst: boolean;
  /** Whether this is a removal that is being retried, because it shared a commit that failed on a full disk. */
  isSecondAttempt: boolean;
  /** Whether its rows are still being read. Later updates wait behind it. */
  isPrefetching: boolean;
  readonly resolve: (result: never) => void;
  readonly reject: (failure: unknown) => void;
}

const NO_KEYS: readonly RecordKey[] = [];

/**
 * Group commit: the updates that arrive while one commit is being synced are written together as the next one.
 *
 * Invariants:
 * - Only one commit is in flight, so each one reads what the previous one left.
 * - No caller gets a result before its commit is durable. That includes an update that failed or wrote nothing, because its result may
 *   depend on other writes of the same commit.
 */
export class GroupCommit implements UpdateQueue {
  readonly #target: CommitTarget;
  readonly #soon: (fire: () => void) => void;
  readonly #onError: (error: unknown) => void;
  readonly #listeners: ((commit: StoreCommit) => void)[] = [];
  readonly #rowListeners: ((changes: readonly RowChange[]) => void)[] = [];
  #state: StoreState;
  #queue: Request[] = [];
  /** Whether a commit is scheduled or in flight. */
  #isBusy = false;
  #isPaused = false;
  #isClosed = false;
  #isHalted = false;
  #whenIdle: (() => void)[] = [];

  constructor(options: GroupCommitOptions) {
    this.#target = options.target;
    this.#state = options.state;
    this.#soon = options.soon;
    this.#onError = options.onError;
  }

  /** The store's metadata as of the last durable commit. */
  get state(): StoreState {
    return this.#state;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  onCommit(listener: (commit: StoreCommit) => void): void {
    this.#listeners.push(listener);
  }

  onRowChanges(listener: (changes: readonly RowChange[]) => void): void {
    this.#rowListeners.push(listener);
  }

  update<Result>(keys: readonly RecordKey[], decide: Decide<Result>): Promise<Result> {
    return this.#enqueue(keys, decide, undefined);
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused && !this.#isClosed;
    if (!this.#isBusy && this.#hasReadyRequest) this.#schedule();
  }

  updateFirst(decide: Decide<void>): Promise<void> {
    return this.#enqueue(NO_KEYS, decide, undefined, true);
  }

  /**
   * Queues an *amendment*, a function that changes the store's metadata. Resolves with its result once it is durable.
   */
  amend<Result>(amendment: Amendment<Result>): Promise<Result> {
    return this.#enqueue(NO_KEYS, undefined, amendment);
  }

  /** Rejects new updates, and resolves once all earlier updates have succeeded or failed. */
  close(): Promise<void> {
    this.#isClosed = true;
    if (this.#isPaused) this.setPaused(false);
    if (!this.#isBusy && this.#queue.length === 0) return Promise.resolve();
    return new Promise((resolve) => this.#whenIdle.push(resolve));
  }

  /** Simulates a crash of the process: from now on no promise settles, no listener is called, and nothing is written. */
  halt(): void {
    this.#isHalted = true;
    this.#isClosed = true;
    this.#queue = [];
  }

  #enqueue<Result>(
    keys: readonly RecordKey[],
    decide: Decide<Result> | undefined,
    amend: Amendment | undefined,
    isFirst = false,
  ): Promise<Result> {
    return new Promise<Result>((resolve, reject) => {
      if (this.#isHalted) return;
      if (this.#isClosed) {
        reject(new StoreFailedError('the store is closed, because the node is stopping; retry at another node'));
        return;
      }
      const request: Request = {
        keys,
        decide,
        amend,
        isFirst,
        resolve,
        reject,
        result: undefined,
        hasFailed: false,
        onlyRemoves: false,
        isSecondAttempt: false,
        isPrefetching: false,
      };
      if (isFirst) this.#queue.unshift(request);
      else this.#queue = appended(this.#queue, request);
      const prefetched = this.#target.prefetch?.(keys);
      if (prefetched) this.#holdUntil(prefetched, request);
      if (!this.#isBusy && this.#hasReadyRequest) this.#schedule();
    });
  }

  #holdUntil(prefetched: Promise<unknown>, request: Request): void {
    request.isPrefetching = true;
    void prefetched.then(() => {
      request.isPrefetching = false;
      if (!this.#isBusy && this.#hasReadyRequest) this.#schedule();
    });
  }

  get #hasReadyRequest(): boolean {
    const next = this.#queue[0];
    return next !== undefined && this.#isReady(next);
  }

  #isReady({ isPrefetching, isFirst }: Request): boolean {
    return !isPrefetching && (isFirst || !this.#isPaused);
  }

  #schedule(): void {
    this.#isBusy = true;
    this.#soon(() => {
      if (!this.#isHalted) this.#finishWhenCommitted(this.#begin());
    });
  }

  /** Runs the next batch of queued updates, and starts to write their commit. */
  #begin(): CommitInFlight {
    const batch = new CommitBatch(this.#target, this.#state);
    const requests = this.#runQueued(batch);
    const changes = batch.changes();
    return { requests, changes, committed: changes && this.#target.commit(changes) };
  }

  #finishWhenCommitted({ requests, changes, committed }: CommitInFlight): void {
    if (committed === undefined) {
      this.#finish(requests, undefined, undefined);
      return;
    }
    committed.then(
      () => this.#finish(requests, changes, undefined),
      (failure: unknown) => this.#finish(requests, changes, failure),
    );
  }

  /**
   * Runs queued requests in `batch` until it is full or one is not ready. Retried removals get a batch of their own.
   */
  #runQueued(batch: CommitBatch): Request[] {
    let requests: Request[] = [];
    const queue = this.#queue;
    while (requests.length < queue.length && !batch.isFull && !batch.hasReachedReadLimit) {
      const request = queue[requests.length] as Request;
      if (!this.#isReady(request) || (requests[0]?.isSecondAttempt && !request.isSecondAttempt)) break;
      batch.run(request);
      requests = appended(requests, request);
    }
    // Drop the taken requests from the queue immediately, or it would keep their values and records in memory.
    this.#queue = queue.slice(requests.length);
    return requests;
  }

  #finish(requests: readonly Request[], changes: CommitChanges | undefined, failure: unknown): void {
    if (this.#isHalted) return;
    if (failure instanceof StoreFullError) requests = this.#requeueRemovals(requests);
    if (changes && !failure) this.#state = changes.after;
    // Start the next commit before settling this commit's requests, so that the disk works in the meantime.
    const next = this.#hasReadyRequest ? this.#begin() : undefined;
    for (const request of requests) {
      if (failure) request.reject(failure);
      else if (request.hasFailed) request.reject(request.result);
      else request.resolve(request.result as never);
    }
    if (changes && !failure) this.#notifyOfCommit(changes);
    if (next) {
      this.#finishWhenCommitted(next);
      return;
    }
    if (this.#hasReadyRequest) {
      this.#schedule();
      return;
    }
    this.#isBusy = false;
    if (this.#queue.length === 0) for (const resolve of this.#whenIdle.splice(0)) resolve();
  }

  /**
   * After a commit has failed on a full disk, requeues its removals for a commit of their own, which can succeed because it frees space.
   * Returns the remaining requests, which fail.
   */
  #requeueRemovals(requests: readonly Request[]): readonly Request[] {
    const removals = requests.filter(({ onlyRemoves, isSecondAttempt }) => onlyRemoves && !isSecondAttempt);
    if (removals.length === 0 || removals.length === requests.length) return requests;
    for (const removal of removals) removal.isSecondAttempt = true;
    this.#queue = [...removals, ...this.#queue];
    return requests.filter((request) => !removals.includes(request));
  }

  #notifyOfCommit({ before, after, rows, removed }: CommitChanges): void {
    if (removed.length > 0) this.#notify(this.#rowListeners, removed);
    if (after.sequence === before.sequence) return;
    this.#notify(this.#rowListeners, rows);
    this.#notify(this.#listeners, { from: before.sequence, upTo: after.sequence, rows, listsAllRows: true });
  }

  #notify<Change>(listeners: readonly ((change: Change) => void)[], change: Change): void {
    for (const listener of listeners) {
      try {
        listener(change);
      } catch (error) {
        this.#onError(error);
      }
    }
  }
}

interface CommitInFlight {
  readonly requests: readonly Request[];
  readonly changes: CommitChanges | undefined;
  readonly committed: Promise<void> | undefined;
}
