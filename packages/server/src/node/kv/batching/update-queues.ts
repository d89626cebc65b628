import { recordKey } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { Deadline } from '../../runtime/deadline.ts';
import { type KeyLocks, tooManyWaiting } from '../../runtime/key-locks.ts';
import type { RequestOptions } from '../../service/request.ts';
import type { NodeContext } from '../../store/context.ts';
import type { Strong } from '../../strong/strong.ts';
import { fitsIntoTransaction } from '../atomic-batch-limits.ts';
import { allowsStaleRead } from '../strong-key-values.ts';
import { type BatchDependencies, type QueuedUpdate, type ScheduledUpdater, UpdateBatch } from './update-batch.ts';

/*
 * An *update* is a read-modify-write, such as an increment. In a strong namespace, it holds this node's locks on its
 * keys for a cross-region round trip, so a hot key would allow only a few updates per second. This file therefore
 * queues the updates that arrive meanwhile, and runs them as a *batch*, with one read and one commit
 * (`update-batch.ts`).
 *
 * An update reads its `readKeys`, and its `updater` computes the writes from their values. It locks `lockedKeys`, which
 * are normally the same keys. A key is left unlocked if the caller asks for that, or if the client may not change it.
 * The locks are local, so a commit can still lose a *conflict* against a write at another node. The next attempt then
 * requests a reservation.
 */

type Dependencies = BatchDependencies['context'] & Pick<NodeContext, 'clock'>;

/** What `run` executes: a single update, or a batch in the form of one update. It writes only keys that it has read. */
type ReadingUpdate<Result> = Pick<QueuedUpdate, 'namespace' | 'readKeys' | 'options' | 'deadline'> & {
  readonly updater: ScheduledUpdater<Result>;
};

/**
 * How `run` handles conflicts. On a key that several nodes change, an attempt without a reservation usually fails, and
 * delays the whole queue.
 */
export interface Contention {
  /** Whether even the first attempt requests a reservation. */
  readonly expectsConflict: boolean;
  /**
   * Called after a conflict. If it returns true, `run` throws the Conflict instead of retrying, and the queue retries
   * the update together with the waiting updates.
   */
  readonly requeueAfterConflict: () => boolean;
}

interface Collaborators extends Omit<BatchDependencies, 'context'> {
  readonly locks: KeyLocks;
  /** Knows which keys are contended ("hot"). */
  readonly hotKeys: Strong['hotKeys'];
  /** Reads, decides and commits, retrying until no other write intervenes. The keys stay locked throughout. */
  readonly run: <Result>(update: ReadingUpdate<Result>, contention: Contention) => Promise<Result>;
}

/** Bounds the work that is repeated after a conflict, and the number of requests that one unknown outcome affects. */
const BATCH_UPDATES_MAX = 256;

interface Queue {
  readonly updates: QueuedUpdate[];
  /** The names under which `#queues` lists this queue: one per key that all its updates lock. See `queueNamesOf`. */
  names: readonly string[];
}

/**
 * The queues of this node. An update that finds no queue for its keys starts one, and runs immediately.
 * All updates in a queue lock one common key, so they could not run in parallel anyway. Updates of {a, b} and {b, c}
 * share a queue, whose common key is b. An update of {c, d} does not join them, or a chain of overlaps would put
 * unrelated updates into one queue. Queues wait for each other only in `KeyLocks`, which cannot deadlock.
 */
export class UpdateQueues {
  /** A queue exists for as long as any of its updates is waiting or running. */
  readonly #queues = new Map<string, Queue>();
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
  }

  /** @throws RATE_LIMITED if the update has waited for its keys longer than its timeout, and any error of `run` */
  add<Result>(
    namespace: Namespace,
    { read: readKeys, locked: lockedKeys }: { readonly read: readonly string[]; readonly locked: readonly string[] },
    updater: ScheduledUpdater<Result>,
    options: RequestOptions,
  ): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const deadline = new Deadline(this.#context.clock, options.timeoutMs);
    const needsOwnCommit = !mayShare(options);
    const update = { namespace, readKeys, lockedKeys, updater, options, deadline, resolve, reject, needsOwnCommit };
    const names = queueNamesOf(update);
    const queue = this.#queues.get(names.find((name) => this.#queues.has(name)) ?? '');
    if (queue) this.#join(queue, update, names);
    else void this.#drain({ updates: [update], names });
    return promise as Promise<Result>;
  }

  /** Appends the update. From now on, the queue is found only under the names that it shares with this update. */
  #join(queue: Queue, update: QueuedUpdate, names: readonly string[]): void {
    const { common = [], other = [] } = Object.groupBy(queue.names, (name) =>
      names.includes(name) ? 'common' : 'other',
    );
    for (const name of other) this.#queues.delete(name);
    queue.names = common;
    queue.updates.push(update);
  }

  /**
   * Runs batches until the queue is empty. The locks are released after each commit, so that a steady stream of updates
   * does not starve other writes to the keys.
   */
  async #drain(queue: Queue): Promise<void> {
    const { updates } = queue;
    for (const name of queue.names) this.#queues.set(name, queue);
    // Each update has its own timeout, which is checked when the update is dequeued.
    const namespace = (updates[0] as QueuedUpdate).namespace.name;
    const lockRequest = { namespace, isExclusive: true, timeoutMs: Number.POSITIVE_INFINITY };
    let hadConflict = false;
    while (updates.length > 0) {
      const locked = keysToLock(updates);
      const runNext = (): Promise<boolean> => this.#runNextBatch(updates, locked, hadConflict);
      hadConflict = await this.#collaborators.locks.withLocks(lockRequest, [...locked], runNext);
    }
    for (const name of queue.names) this.#queues.delete(name);
  }

  /**
   * Runs the next batch, and never rejects. Updates that arrive later must not join it, because its read may miss a
   * write that their clients have seen. Updates that the batch has put off (`deferred`) return to the front of the
   * queue.
   * Returns whether the whole batch lost a conflict and was requeued.
   */
  async #runNextBatch(queue: QueuedUpdate[], locked: ReadonlySet<string>, followsConflict: boolean): Promise<boolean> {
    const updates = takeBatch(queue, locked);
    const [first] = updates;
    if (!first) return false;
    const { namespace } = first;
    const { hotKeys, quotaCheck, run } = this.#collaborators;
    const batch = updates.length > 1 ? new UpdateBatch({ context: this.#context, quotaCheck }, updates) : undefined;
    const isHot = (key: string): boolean => hotKeys.isHot(recordKey(namespace.id, key));
    const expectsConflict = !first.needsOwnCommit && (followsConflict || batch?.readKeys.some(isHot) === true);
    let isRequeued = false;
    const requeueAfterConflict = (): boolean => {
      const next = batch?.deferred[0] ?? queue[0];
      isRequeued = !expectsConflict && next !== undefined && canShareCommit(first, next);
      return isRequeued;
    };
    const contention = { expectsConflict, requeueAfterConflict };
    if (!batch) {
      await run(first, contention).then(first.resolve, (error: unknown) =>
        isRequeued ? queue.unshift(first) : first.reject(error),
      );
      return isRequeued;
    }
    // Use the last update's deadline. On a constantly overloaded key, the first update's deadline has nearly passed.
    // That would leave no time for a second attempt, which has a reservation and so is the one likely to succeed.
    const { deadline } = updates.at(-1) as QueuedUpdate;
    await run(
      { namespace, readKeys: batch.readKeys, deadline, updater: batch, options: batch.options },
      contention,
    ).then(
      () => batch.succeed(),
      (error: unknown) => (isRequeued ? batch.deferAll() : batch.fail(error)),
    );
    queue.unshift(...batch.deferred);
    return isRequeued;
  }
}

/**
 * The names under which an update looks for a queue: a prefix plus each key that it locks. Only updates with the same
 * prefix can share a queue. The prefix differs:
 * - If the updates leave different keys unlocked. A batch locks and reserves the keys of all its updates, so a key that
 *   one update leaves unlocked could otherwise be locked for another.
 * - Between single-key and multi-key updates, because a single-key commit needs no transaction.
 */
function queueNamesOf({ namespace, readKeys, lockedKeys, options }: QueuedUpdate): readonly string[] {
  const unlocked = readKeys.filter((key) => !lockedKeys.includes(key));
  // The keys that are exempt from locks and reservations. `readOnlyKeys` are those that the client may not change.
  const exempt = [unlocked, options.readOnlyKeys ?? []].map((keys) => keys.toSorted());
  const prefix = namespace.id + JSON.stringify([readKeys.length === 1, exempt]);
  return lockedKeys.map((key) => prefix + key);
}

/** The keys locked by as many of the next updates as fit into one transaction. The first update always fits. */
function keysToLock(queue: readonly QueuedUpdate[]): ReadonlySet<string> {
  const first = queue[0] as QueuedUpdate;
  const [read, locked] = [new Set(first.readKeys), new Set(first.lockedKeys)];
  for (const update of queue.slice(1, BATCH_UPDATES_MAX)) {
    const added = update.readKeys.filter((key) => !read.has(key));
    if (!canShareCommit(first, update) || (added.length > 0 && !fitsIntoTransaction([...read, ...added]))) break;
    for (const key of added) read.add(key);
    for (const key of update.lockedKeys) locked.add(key);
  }
  return locked;
}

/**
 * Dequeues the next updates that can share a commit, and rejects those whose clients may have timed out. An update
 * that arrived during the wait for the locks joins only if it needs no additional locks.
 */
function takeBatch(queue: QueuedUpdate[], locked: ReadonlySet<string>): readonly QueuedUpdate[] {
  const batch: QueuedUpdate[] = [];
  let dequeuedCount = 0;
  for (const update of queue) {
    const [first] = batch;
    if (batch.length === BATCH_UPDATES_MAX || (first && !canShareCommit(first, update))) break;
    if (!update.lockedKeys.every((key) => locked.has(key))) break;
    dequeuedCount += 1;
    if (update.deadline.spentMs > update.deadline.timeoutMs) update.reject(tooManyWaiting());
    else batch.push(update);
  }
  queue.splice(0, dequeuedCount);
  return batch;
}

function canShareCommit(first: QueuedUpdate, other: QueuedUpdate): boolean {
  return !first.needsOwnCommit && !other.needsOwnCommit && first.options.timeoutMs === other.options.timeoutMs;
}

/**
 * Whether an update with these options may join a batch. A batch has one read and one write. So no update in it may
 * have an option that changes what the read or the write returns, stores or checks. The function lists those options.
 */
function mayShare(options: RequestOptions): boolean {
  const { session, conditions, writeId, reservationName: reservation, rejectsOverlap, acceptsCompressed } = options;
  return (
    !allowsStaleRead(options) &&
    (session ?? conditions ?? writeId ?? reservation ?? rejectsOverlap ?? acceptsCompressed) === undefined
  );
}
