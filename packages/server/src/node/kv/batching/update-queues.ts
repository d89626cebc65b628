import { recordKey } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { Deadline } from '../../runtime/deadline.ts';
import { type KeyLocks, tooManyWaiting } from '../../runtime/key-locks.ts';
import type { RequestOptions } from '../../service/request.ts';
import type { NodeContext } from '../../store/context.ts';
import type { Strong } from '../../strong/strong.ts';
import { isRelaxed } from '../strong-key-values.ts';
import { type BatchDependencies, type QueuedUpdate, type ScheduledUpdater, UpdateBatch } from './update-batch.ts';

type Dependencies = BatchDependencies['context'] & Pick<NodeContext, 'clock'>;

/** A read-modify-write that reads all keys that it writes. */
type ReadingUpdate<Result> = Pick<QueuedUpdate, 'namespace' | 'read' | 'options' | 'deadline'> & {
  readonly updater: ScheduledUpdater<Result>;
};

/** An attempt without a turn usually loses on a key that several nodes change, and all updates in the queue wait for it. */
export interface Contention {
  /** Whether the first attempt already asks for a turn. */
  readonly expectsConflict: boolean;
  /** Called after a conflict. If it returns true, the Conflict is thrown, and the queue repeats the update together with those that wait. */
  readonly returnsToQueue: () => boolean;
}

interface Parts extends Omit<BatchDependencies, 'context'> {
  readonly locks: KeyLocks;
  readonly hotKeys: Strong['hotKeys'];
  /** Reads, decides and commits, until no other write comes in between. The keys are locked meanwhile. */
  readonly run: <Result>(update: ReadingUpdate<Result>, contention: Contention) => Promise<Result>;
}

/** Bounds the work that a conflict repeats, and the requests that one unknown outcome affects. */
const BATCH_UPDATES_MAX = 256;

/**
 * The updates that wait for keys of a strong namespace at this node. Each commit holds its keys for a round trip between regions, so all
 * updates of the same keys that have arrived meanwhile share the next one (`update-batch.ts`). An update that finds no others waits for none.
 *
 * Queues whose keys overlap alternate. They wait for each other only in `KeyLocks`, which cannot deadlock.
 */
export class UpdateQueues {
  /** A set of keys has a queue for as long as one of its updates waits or runs. */
  readonly #queues = new Map<string, QueuedUpdate[]>();
  readonly #context: Dependencies;
  readonly #parts: Parts;

  constructor(context: Dependencies, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** @throws RATE_LIMITED if it has waited for the keys longer than its timeout, and what `Updates.run` throws */
  add<Result>(
    namespace: Namespace,
    { read, locked }: { readonly read: readonly string[]; readonly locked: readonly string[] },
    updater: ScheduledUpdater<Result>,
    options: RequestOptions,
  ): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const deadline = new Deadline(this.#context.clock, options.timeoutMs);
    const update = { namespace, read, updater, options, deadline, resolve, reject, isAlone: !mayShare(options) };
    // A batch takes the locks and turns of its first update, so these must be the same for all.
    const name =
      namespace.id + JSON.stringify([read, locked, options.readOnlyKeys ?? []].map((keys) => keys.toSorted()));
    const queue = this.#queues.get(name);
    if (queue) queue.push(update);
    else void this.#drain(name, locked, update);
    return promise as Promise<Result>;
  }

  /** The locks are released after each commit, so that a steady stream of updates does not keep other writes of the keys out. */
  async #drain(name: string, locked: readonly string[], first: QueuedUpdate): Promise<void> {
    const queue = [first];
    this.#queues.set(name, queue);
    // Each update has its own timeout, which is checked when it is taken from the queue.
    const wanted = { namespace: first.namespace.name, isExclusive: true, timeoutMs: Number.POSITIVE_INFINITY };
    let hasLost = false;
    const runNext = (): Promise<boolean> => this.#runNext(queue, hasLost);
    while (queue.length > 0) hasLost = await this.#parts.locks.hold(wanted, locked, runNext);
    this.#queues.delete(name);
  }

  /**
   * It never rejects. Updates that arrive from now on must not join, because the read may miss a write that their clients know of.
   * Returns whether the updates have lost a conflict, and are back in the queue.
   */
  async #runNext(queue: QueuedUpdate[], followsConflict: boolean): Promise<boolean> {
    const updates = takeBatch(queue);
    const [first] = updates;
    if (!first) return false;
    const { namespace, read } = first;
    const { hotKeys, quotaCheck, run } = this.#parts;
    const batch = updates.length > 1 ? new UpdateBatch({ context: this.#context, quotaCheck }, updates) : undefined;
    const isHot = (key: string): boolean => hotKeys.isHot(recordKey(namespace.id, key));
    const expectsConflict = !first.isAlone && (followsConflict || (batch !== undefined && read.some(isHot)));
    let hasReturned = false;
    const returnsToQueue = (): boolean => {
      const next = batch?.deferred[0] ?? queue[0];
      hasReturned = !expectsConflict && next !== undefined && fitTogether(first, next);
      return hasReturned;
    };
    const contention = { expectsConflict, returnsToQueue };
    if (!batch) {
      await run(first, contention).then(first.resolve, (error: unknown) =>
        hasReturned ? queue.unshift(first) : first.reject(error),
      );
      return hasReturned;
    }
    // With the first deadline, a key that is always overloaded would get no second attempt, which is the one that has a turn.
    const { deadline } = updates.at(-1) as QueuedUpdate;
    await run({ namespace, read, deadline, updater: batch, options: batch.options }, contention).then(
      () => batch.succeed(),
      (error: unknown) => (hasReturned ? batch.deferAll() : batch.fail(error)),
    );
    queue.unshift(...batch.deferred);
    return hasReturned;
  }
}

/** Removes the next updates that can share a commit from the queue, and rejects those whose clients may have given up. */
function takeBatch(queue: QueuedUpdate[]): readonly QueuedUpdate[] {
  const batch: QueuedUpdate[] = [];
  let taken = 0;
  for (const update of queue) {
    const [first] = batch;
    if (batch.length === BATCH_UPDATES_MAX || (first && !fitTogether(first, update))) break;
    taken += 1;
    if (update.deadline.spentMs > update.deadline.timeoutMs) update.reject(tooManyWaiting());
    else batch.push(update);
  }
  queue.splice(0, taken);
  return batch;
}

function fitTogether(first: QueuedUpdate, other: QueuedUpdate): boolean {
  return !first.isAlone && !other.isAlone && first.options.timeoutMs === other.options.timeoutMs;
}

/** A batch has one read and one write. So no update of it may have an option that changes what these return, store or check. */
function mayShare(options: RequestOptions): boolean {
  const { session, conditions, writeId, turn, refusesOverlap, takesCompressed } = options;
  return (
    !isRelaxed(options) && (session ?? conditions ?? writeId ?? turn ?? refusesOverlap ?? takesCompressed) === undefined
  );
}
