import { MeridianError } from '@meridian/core/base/errors';
import { recordKey } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { Deadline } from '../../runtime/deadline.ts';
import { Conflict, type KeyReadResult, type UpdateMutation, type Updater } from '../../service/key-values.ts';
import type { RequestOptions } from '../../service/request.ts';
import {
  type KeysUpdater,
  type KeysUpdaterDecision,
  type KeyUpdateWrite,
  OptimisticReadDeclined,
} from '../../service/several-keys.ts';
import type { NodeContext } from '../../store/context.ts';
import { isContentRejection } from '../commit.ts';
import type { QuotaCheck } from '../quota-check.ts';
import type { ValueReader } from '../seen-values.ts';
import { collapseToPutOrDelete } from '../whole-mutation.ts';
import { simulateReadAfter } from './uncommitted-result.ts';

/**
 * The callbacks of an update. `decide` computes its writes. `schedule` lets the caller delay each read, so that it can
 * share the CPU fairly among its clients.
 */
export interface ScheduledUpdater<Result> extends KeysUpdater<Result>, Pick<Updater<Result>, 'schedule'> {
  /** Called before each read of the keys. */
  readonly onRead?: () => void;
  /** The keys on which the updater's last decision depends, if these may be fewer than the keys that it read. */
  readonly usedKeys?: () => readonly string[];
}

export interface QueuedUpdate {
  readonly namespace: Namespace;
  /** The keys that the update reads. */
  readonly readKeys: readonly string[];
  /** The subset of `readKeys` that the update locks on this node. */
  readonly lockedKeys: readonly string[];
  readonly updater: ScheduledUpdater<unknown>;
  readonly options: RequestOptions;
  readonly deadline: Deadline;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** Whether the update must run alone: its options rule out a batch, or it may have caused a batch to fail. */
  needsOwnCommit: boolean;
}

export interface BatchDependencies {
  readonly context: ValueReader & Pick<NodeContext, 'clock'>;
  readonly quotaCheck: QuotaCheck;
}

interface Write {
  readonly key: string;
  readonly mutation: UpdateMutation;
}

/** The read result per key. */
type ReadResults = ReadonlyMap<string, KeyReadResult>;

/** The outcome of one update in the current attempt. It is reported to the caller only if the attempt succeeds. */
type UpdateOutcome = { readonly result: unknown; readonly writes: readonly Write[] } | { readonly error: unknown };

/**
 * Once a batch has been running its updates for this long, it starts no further one. The earlier updates cannot commit
 * until the last one has finished, and a reservation on a hot key lasts only one second.
 */
const DECIDING_MS_MAX = 250;
/**
 * No further update starts once the batch has written this many bytes, because each update copies and parses the whole
 * value.
 */
const WRITTEN_BYTES_MAX = 1024 * 1024;
/**
 * A value that expires before its commit starts makes the attempt fail. So an update that writes a value with less than
 * this time to live must be the first in its batch, and the batch ends after it.
 */
const SHORT_LIFE_MS = 50;

/**
 * Combines updates (read-modify-writes) that share a strong key into one update of all their keys, so that they need
 * only one commit. Example: three increments of a key with the value 5 see 5, 6 and 7, and the commit writes 8.
 *
 * An *attempt* reads the keys, and lets each update *decide* what to write, given the values that the previous updates
 * have left. It then commits the final values, on the condition that no key has changed since the read. So all updates
 * take effect at the commit, in order.
 *
 * No update joins a running batch, but one can be *deferred*: it has then had no effect, and runs in a later batch.
 */
export class UpdateBatch implements ScheduledUpdater<undefined> {
  readonly namespace: Namespace;
  readonly readKeys: readonly string[];
  /** The options for the read and the commit. */
  readonly options: RequestOptions;
  /** The updates deferred to a later batch, in their original order. */
  readonly deferred: QueuedUpdate[] = [];
  readonly #dependencies: BatchDependencies;
  #updates: readonly QueuedUpdate[];
  /** The outcomes of the current attempt. Empty from the start of its read until its updates have decided. */
  #outcomes: readonly UpdateOutcome[] = [];
  /**
   * The outcomes of the latest `decide`. Unlike `#outcomes`, a new read does not clear them: if that read only confirms
   * the values of an optimistic read, `decide` does not run again, and these are the final outcomes.
   */
  #lastOutcomes: readonly UpdateOutcome[] | undefined;

  constructor(dependencies: BatchDependencies, updates: readonly QueuedUpdate[]) {
    this.#dependencies = dependencies;
    this.#updates = updates;
    const onDecompress = (bytes: number): void => this.#updates[0]?.options.onDecompress?.(bytes);
    const { namespace, options } = updates[0] as QueuedUpdate;
    this.namespace = namespace;
    this.readKeys = keysOf(updates);
    this.options = { ...options, onDecompress };
  }

  readonly onRead = (): void => {
    this.#outcomes = [];
  };

  /**
   * The keys that the commit must include. Each costs a provisional write (a transaction intent), so the keys of
   * deferred updates are omitted. A batch with no updates left returns all keys, because it must still release its
   * reservation on them.
   */
  readonly usedKeys = (): readonly string[] => (this.#updates.length > 0 ? keysOf(this.#updates) : this.readKeys);

  /** The first update's caller schedules each read of the batch, and so is charged for its time and memory. */
  readonly schedule: NonNullable<Updater<unknown>['schedule']> = (read) => {
    const schedule = this.#updates[0]?.updater.schedule;
    return schedule ? schedule(read) : read();
  };

  readonly decide = async (
    readResults: readonly KeyReadResult[],
    _namespace: Namespace,
    isOptimistic = false,
  ): Promise<KeysUpdaterDecision<undefined>> => {
    // `#lastOutcomes` is set if this is a retry.
    if (this.#lastOutcomes) this.#rejectOverdue();
    const read: ReadResults = new Map(this.readKeys.map((key, at) => [key, readResults[at] as KeyReadResult]));
    const deciding = new Deadline(this.#dependencies.context.clock, DECIDING_MS_MAX);
    const outcomes: UpdateOutcome[] = [];
    // Each key's value as the updates so far have left it. `read` keeps the values from before the batch.
    const found = new Map(read);
    const lastWrites = new Map<string, Write>();
    let writtenBytes = 0;
    // Each `break` ends the batch early. The current update and all later ones are then deferred.
    for (const update of this.#updates) {
      const isFirst = outcomes.length === 0;
      if (!isFirst && (deciding.isOver || writtenBytes > WRITTEN_BYTES_MAX)) break;
      if ([...lastWrites.keys()].some((key) => this.#expiresSoon(found.get(key) as KeyReadResult))) break;
      const outcome = await this.#run(update, found, isFirst, isOptimistic);
      // The update insists on a linearizable read. For the first update, rethrow, so that the batch gets such a read.
      if ('error' in outcome && outcome.error instanceof OptimisticReadDeclined) {
        if (isFirst) throw outcome.error;
        break;
      }
      const writes = writesOf(outcome);
      // A key that is created and deleted in one commit would keep its version, so Redis WATCH would miss both writes.
      if (writes.some(({ key, mutation }) => mutation.kind === 'delete' && !hasValue(read, key))) break;
      const next = writes.map(({ key, mutation }) =>
        simulateReadAfter(this.#dependencies.context, this.namespace, found.get(key) as KeyReadResult, mutation),
      );
      if (!isFirst && next.some((readResult) => this.#expiresSoon(readResult))) break;
      for (const [at, write] of writes.entries()) {
        found.set(write.key, next[at] as KeyReadResult);
        lastWrites.set(write.key, write);
        writtenBytes += bytesOf(write);
      }
      outcomes.push(outcome);
    }
    this.#defer((_update, at) => at >= outcomes.length);
    this.#outcomes = this.#lastOutcomes = outcomes;
    return { result: undefined, writes: [...lastWrites.values()] };
  };

  /**
   * Responds to the callers, once the last attempt is committed or a linearizable read has confirmed the values that it
   * read.
   */
  succeed(): void {
    for (const [at, { resolve, reject }] of this.#updates.entries()) {
      const outcome = this.#lastOutcomes?.[at] as UpdateOutcome;
      if ('error' in outcome) reject(outcome.error);
      else resolve(outcome.result);
    }
  }

  /** Defers all updates. For an attempt that wrote nothing. */
  deferAll(): void {
    this.#defer(() => true);
  }

  /**
   * Handles a failed attempt:
   * - If one update may have caused the error, all are deferred, and each then gets its own commit. An example is a
   *   commit that was rejected for what it would write (`isContentRejection`).
   * - Otherwise, if the commit failed, the updates that had writes fail. They must not run again, because the commit
   *   may still take effect. If the read failed, the first update fails.
   * All other updates are deferred, because the values that they saw may never have been the keys' real values.
   */
  fail(error: unknown): void {
    if (isContentRejection(error) || this.#mayBeDueToOneKey(error)) {
      // Nothing was written, so it is safe to run the updates again.
      for (const update of this.#updates) update.needsOwnCommit = true;
      this.deferAll();
      return;
    }
    const hasWritten = this.#outcomes.map((outcome) => writesOf(outcome).length > 0);
    this.#defer((_update, at) => (hasWritten.includes(true) ? !hasWritten[at] : at > 0));
    for (const { reject } of this.#updates) reject(error);
  }

  /**
   * Whether the read failed, perhaps because of a key that only some of the updates need. False if the cause
   * was overload, because separate commits would add to it.
   */
  #mayBeDueToOneKey(error: unknown): boolean {
    const isOverload = error instanceof MeridianError && error.code === 'RATE_LIMITED';
    return (
      this.#outcomes.length === 0 &&
      !isOverload &&
      this.#updates.some(({ readKeys }) => readKeys.length < this.readKeys.length)
    );
  }

  /**
   * Runs one update on the values in `found`. The updater checks its own caller's permissions.
   * A slow Lua script must not delay the commit of the updates before it. So every update but the first is told that
   * its values come from an optimistic read. A script then has a shorter time limit, at which it throws
   * `OptimisticReadDeclined` and is deferred.
   */
  async #run(
    update: QueuedUpdate,
    found: ReadResults,
    isFirst: boolean,
    isOptimistic: boolean,
  ): Promise<UpdateOutcome> {
    const { namespace, readKeys, updater, options } = update;
    const readResults = readKeys.map((key) => found.get(key) as KeyReadResult);
    try {
      // The batch's read used only the first update's `schedule`. The other updates wait for theirs here.
      if (!isFirst) await updater.schedule?.(() => readResults[0] as KeyReadResult);
      const decided = await updater.decide(readResults, namespace, isOptimistic || !isFirst);
      const writes = decided.writes.flatMap((write) => this.#asPutOrDelete(write, found));
      const rejection = await this.#quotaRejection(writes, options);
      return rejection ? { error: rejection } : { result: decided.result, writes };
    } catch (error) {
      return { error };
    }
  }

  /**
   * Converts a write, including its partial updates (edits), into one put or delete. Empty if the key is unchanged.
   * @throws the error of a rejected edit
   */
  #asPutOrDelete(write: KeyUpdateWrite, found: ReadResults): readonly Write[] {
    const { key } = write;
    const readResult = found.get(key);
    invariant(readResult !== undefined, 'an update of a batch writes only the keys that it has read');
    if (!(write.mutation || write.edits?.length)) return [];
    const before = { namespace: this.namespace, key, currentValue: readResult.values[0] };
    const mutation = collapseToPutOrDelete(this.#dependencies.context, before, write);
    return mutation.kind === 'delete' && !hasValue(found, key) ? [] : [{ key, mutation }];
  }

  /** The puts of an update must fit in the quota together, and can use the space freed by its deletes. */
  #quotaRejection(
    writes: readonly Write[],
    options: RequestOptions,
  ): ReturnType<QuotaCheck['checkWrites']> | undefined {
    const planned = writes.map((write) => ({
      key: recordKey(this.namespace.id, write.key),
      valueBytes: bytesOf(write),
      isDelete: write.mutation.kind === 'delete',
    }));
    if (planned.every(({ isDelete }) => isDelete)) return undefined;
    return this.#dependencies.quotaCheck.checkWrites(this.namespace, planned, options);
  }

  #expiresSoon({ values: [value] }: KeyReadResult): boolean {
    return (
      (value?.expiresAtMs ?? Number.POSITIVE_INFINITY) <
      this.#dependencies.context.clusterClock.wallMs() + SHORT_LIFE_MS
    );
  }

  /** No update takes part in a further attempt after its own deadline. */
  #rejectOverdue(): void {
    const { overdue = [], rest = [] } = Object.groupBy(this.#updates, ({ deadline }) =>
      deadline.isOver ? 'overdue' : 'rest',
    );
    this.#updates = rest;
    for (const { reject } of overdue) reject(new Conflict());
  }

  #defer(isDeferred: (update: QueuedUpdate, at: number) => boolean): void {
    this.deferred.unshift(...this.#updates.filter(isDeferred));
    this.#updates = this.#updates.filter((update, at) => !isDeferred(update, at));
  }
}

function keysOf(updates: readonly QueuedUpdate[]): readonly string[] {
  return [...new Set(updates.flatMap(({ readKeys }) => readKeys))];
}

function writesOf(outcome: UpdateOutcome): readonly Write[] {
  return 'writes' in outcome ? outcome.writes : [];
}

function hasValue(readResults: ReadResults, key: string): boolean {
  return (readResults.get(key) as KeyReadResult).values.length > 0;
}

function bytesOf({ mutation }: Write): number {
  return mutation.kind === 'put' ? mutation.value.body.length : 0;
}
