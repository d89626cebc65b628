import { recordKey } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { Deadline } from '../../runtime/deadline.ts';
import { Conflict, type ReadAnswer, type UpdateMutation, type Updater } from '../../service/key-values.ts';
import type { RequestOptions } from '../../service/request.ts';
import { GuessDeclined, type KeysUpdated, type KeysUpdater } from '../../service/several-keys.ts';
import type { NodeContext } from '../../store/context.ts';
import { isRefusal } from '../commit.ts';
import type { QuotaCheck } from '../quota-check.ts';
import type { ValueReader } from '../seen-values.ts';
import { wholeMutationOf } from '../whole-mutation.ts';
import { answerAfter } from './uncommitted-answer.ts';

export type ScheduledUpdater<Result> = KeysUpdater<Result> & Pick<Updater<Result>, 'schedule'>;

export interface QueuedUpdate {
  readonly namespace: Namespace;
  readonly key: string;
  readonly updater: ScheduledUpdater<unknown>;
  readonly options: RequestOptions;
  readonly deadline: Deadline;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** Whether it needs a commit of its own. */
  isAlone: boolean;
}

export interface BatchDependencies {
  readonly context: ValueReader & Pick<NodeContext, 'clock'>;
  readonly quotaCheck: QuotaCheck;
}

/** How one update has ended in the present attempt. Its caller learns that only if the attempt succeeds. */
type Ending =
  { readonly result: unknown; readonly mutation?: UpdateMutation | undefined } | { readonly error: unknown };

/** No further update begins after this time. The earlier ones wait for it, and a turn on a busy key lasts one second. */
const DECIDING_MS_MAX = 250;
/** Nor after the updates have written this many bytes, because each of them copies and parses the whole value. */
const WRITTEN_BYTES_MAX = 1024 * 1024;
/** A value that expires before its commit begins makes the attempt fail. So one that expires this soon is not part of a longer batch. */
const SHORT_LIFE_MS = 50;

/**
 * Several updates of one strong key, as one update. Each runs on the value that the one before it has left, and only the last value is
 * committed, on the condition that the key is still as it was read. So they all take effect at that moment, in their order.
 *
 * A batch only shrinks. An update that it has deferred has had no effect, and runs again in a later one.
 */
export class UpdateBatch implements ScheduledUpdater<undefined> {
  /** For the read and the commit. */
  readonly options: RequestOptions;
  /** In their order. */
  readonly deferred: QueuedUpdate[] = [];
  readonly #needs: BatchDependencies;
  #updates: readonly QueuedUpdate[];
  /** Those of the attempt that has been decided since the last read. */
  #endings: readonly Ending[] = [];
  /** The same for the last attempt, which a read may have confirmed since. */
  #lastEndings: readonly Ending[] | undefined;

  constructor(needs: BatchDependencies, updates: readonly QueuedUpdate[]) {
    this.#needs = needs;
    this.#updates = updates;
    const onDecompress = (bytes: number): void => this.#updates[0]?.options.onDecompress?.(bytes);
    this.options = { ...(updates[0] as QueuedUpdate).options, onDecompress };
  }

  /** The first update pays for each read, in time and memory. */
  readonly schedule: NonNullable<Updater<unknown>['schedule']> = (read) => {
    this.#endings = [];
    const schedule = this.#updates[0]?.updater.schedule;
    return schedule ? schedule(read) : read();
  };

  readonly decide = async (
    answers: readonly ReadAnswer[],
    _namespace: Namespace,
    isGuess = false,
  ): Promise<KeysUpdated<undefined>> => {
    if (this.#lastEndings) this.#rejectOverdue();
    const read = answers[0] as ReadAnswer;
    const deciding = new Deadline(this.#needs.context.clock, DECIDING_MS_MAX);
    const endings: Ending[] = [];
    let [found, writtenBytes] = [read, 0];
    let writes: KeysUpdated<undefined>['writes'] = [];
    for (const update of this.#updates) {
      const isFirst = endings.length === 0;
      if (!isFirst && (deciding.isOver || writtenBytes > WRITTEN_BYTES_MAX)) break;
      if (found !== read && this.#expiresSoon(found)) break;
      const ending = await this.#run(update, found, isFirst, isGuess);
      if ('error' in ending && ending.error instanceof GuessDeclined) {
        if (isFirst) throw ending.error;
        break;
      }
      const mutation = 'mutation' in ending ? ending.mutation : undefined;
      if (mutation) {
        // A key that is created and deleted in one commit would keep its version, so WATCH would miss both writes.
        if (mutation.kind === 'delete' && read.values.length === 0) break;
        const next = answerAfter(this.#needs.context, update.namespace, found, mutation);
        if (!isFirst && this.#expiresSoon(next)) break;
        [found, writes] = [next, [{ key: update.key, mutation }]];
        writtenBytes += mutation.kind === 'put' ? mutation.value.body.length : 0;
      }
      endings.push(ending);
    }
    this.#defer((_update, at) => at >= endings.length);
    this.#endings = this.#lastEndings = endings;
    return { result: undefined, writes };
  };

  /** Responds to the callers, once the last attempt is committed, or a linearizable read has confirmed what it has found. */
  succeed(): void {
    for (const [at, { resolve, reject }] of this.#updates.entries()) {
      const ending = this.#lastEndings?.[at] as Ending;
      if ('error' in ending) reject(ending.error);
      else resolve(ending.result);
    }
  }

  /**
   * A failed commit is the failure of the updates that it would have written, and these must not run again, because it may still take
   * effect. A failed read is that of the first update. What the others have found may never have been the key's value.
   */
  fail(error: unknown): void {
    if (isRefusal(error)) {
      // Nothing was written, and any of them may be the cause.
      for (const update of this.#updates) update.isAlone = true;
      this.#defer(() => true);
      return;
    }
    const hasWritten = this.#endings.map((ending) => 'mutation' in ending && ending.mutation !== undefined);
    this.#defer((_update, at) => (hasWritten.includes(true) ? !hasWritten[at] : at > 0));
    for (const { reject } of this.#updates) reject(error);
  }

  /**
   * The updater checks its own caller's permissions. For all but the first, the value counts as a guess, so that a slow script gives up
   * early and does not delay the updates before it.
   */
  async #run(update: QueuedUpdate, found: ReadAnswer, isFirst: boolean, isGuess: boolean): Promise<Ending> {
    const { namespace, key, updater, options } = update;
    try {
      if (!isFirst) await updater.schedule?.(() => found);
      const { result, writes } = await updater.decide([found], namespace, isGuess || !isFirst);
      const [write] = writes;
      if (!write || !(write.mutation || write.edits?.length)) return { result };
      const mutation = wholeMutationOf(this.#needs.context, { namespace, key, found: found.values[0] }, write);
      if (mutation.kind === 'delete') return found.values.length > 0 ? { result, mutation } : { result };
      const planned = { key: recordKey(namespace.id, key), valueBytes: mutation.value.body.length };
      const refusal = await this.#needs.quotaCheck.refusalOf(namespace, [planned], options);
      return refusal ? { error: refusal } : { result, mutation };
    } catch (error) {
      return { error };
    }
  }

  #expiresSoon({ values: [value] }: ReadAnswer): boolean {
    return (value?.expiresAtMs ?? Number.POSITIVE_INFINITY) < this.#needs.context.clusterClock.wallMs() + SHORT_LIFE_MS;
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
