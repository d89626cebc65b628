// Implements `update`, a read-modify-write loop. Each *attempt* reads the key, passes its value to the caller's
// callback, and writes the result. If another writer has changed the key in between, the node rejects the write, and
// the next attempt starts.
//
// In a strong namespace, the first read is normally optimistic (the option `OPTIMISTIC_READ`): it asks only the nearest replica.
// That saves a round trip, and is safe because a write that is based on a stale read is rejected.
//
// In an eventual namespace, the caller chooses what a race between regions means. With `merge: 'fields'`, the write is a
// *field merge*, which sends only the changed fields. Otherwise it is a put, which replaces all siblings, so these must
// be combined by the function `merge`. Even equal ones: two regions may each have added one to the same number.
//
// After repeated conflicts, the update takes a reservation (the option `RESERVATION`): a place in the key's queue at a node,
// which makes other writers wait between this update's read and its write.

import { backoffMs } from '../../../core/src/base/backoff.ts';
import { MeridianRequestError } from '../api/errors.ts';
import type { MergeOptions, PutOptions, RequestOptions, UpdateOptions, WriteOptions } from '../api/options.ts';
import type { Finding, ReadEntry, SiblingSeen, Updated, Written } from '../api/types.ts';
import { validateEntry } from '../arguments/schema.ts';
import type { Digits } from '../json/digits.ts';
import { isRefusalOfContent, OPTIMISTIC_READ, type WithOptimisticRead } from '../requests/optimistic-reads.ts';
import { RESERVATION, type WithReservation } from '../requests/reservations.ts';
import { randomHex } from '../runtime/runtimes.ts';
import { pause } from '../runtime/timers.ts';
import { changesBetween, type FieldChanges, type Fields, overwritesSibling, storedFields } from './changed-fields.ts';
import type { RetryQueue } from './retry-queue.ts';
import * as errors from './update-errors.ts';

/** How long an update keeps retrying under contention. */
const RETRY_MS_MAX = 30_000;
/** The timeout for releasing a reservation, which expires on its own after this time. */
const RELEASE_TIMEOUT_MS = 1_000;
const PAUSE_MS_MIN = 5;
const PAUSE_MS_MAX = 500;

/**
 * In an eventual namespace, the first attempts are *strict*: any write that has reached the node since their read makes
 * them fail. Later attempts tolerate most writes from other regions, or they might never succeed.
 */
const STRICT_ATTEMPTS = 3;
/**
 * A context is rejected if the cluster's secret has changed since the read. Repeated rejections mean
 * that the nodes disagree about the secret.
 */
const REJECTED_CONTEXTS_MAX = 5;

export interface KeyRead<Value> extends Finding<Value> {
  /** Whether the value may be stale. */
  readonly isOptimistic: boolean;
  /** What the namespace does with concurrent values. `undefined` unless it is known to be eventual. */
  readonly conflict: string | undefined;
  readonly digits: Digits | undefined;
}

/** The client's operations on the key that is being updated. */
interface KeyOperations {
  read<Value>(options: RequestOptions): Promise<KeyRead<Value>>;
  /** Checks a new value against the schema. */
  check(value: unknown, digits: Digits | undefined): Promise<unknown>;
  put(value: unknown, options: PutOptions, digits: Digits | undefined): Promise<Written>;
  merge(changes: FieldChanges, options: MergeOptions & WriteOptions): Promise<Written>;
  /** Releases the reservation that `options` identifies. */
  releaseReservation(options: RequestOptions): Promise<void>;
}

type Change<Value> = (value: Value | undefined) => Value | Promise<Value>;

/**
 * See `MeridianClient.update`.
 * @param retries makes this client's calls for one key retry one at a time, so that they do not race each other again
 */
export async function update<Value>(
  client: KeyOperations,
  retries: RetryQueue,
  key: string,
  change: Change<Value>,
  options: UpdateOptions<Value>,
): Promise<Updated<Value>> {
  const { namespace, signal } = options;
  const run = new Update(client, key, change, options);
  const retryUntilWritten = async (): Promise<Updated<Value>> => {
    const retryDeadlineMs = performance.now() + RETRY_MS_MAX;
    for (let tries = 1; ; tries++) {
      const updated = await run.attempt();
      if (updated) return updated;
      if (performance.now() > retryDeadlineMs) throw errors.contention(key, RETRY_MS_MAX, run.lastRequestId);
      await pause(Math.random() * backoffMs(tries, PAUSE_MS_MIN, PAUSE_MS_MAX), signal);
    }
  };
  try {
    return (await run.attempt()) ?? (await retries.run(`${namespace ?? ''}/${key}`, signal, retryUntilWritten));
  } catch (error) {
    run.releaseReservation();
    throw error;
  }
}

/** The attempts of one `update` call. */
class Update<Value> {
  /** The request id of the last rejected write. */
  lastRequestId: string | undefined;
  readonly #client: KeyOperations;
  readonly #key: string;
  readonly #change: Change<Value>;
  readonly #options: UpdateOptions<Value>;
  #attempts = 0;
  #rejectedContexts = 0;
  /** Set once a read returns a `version`, which only strong namespaces do, and only if the key has a value. */
  #isStrong = false;
  /** Whether the last `#apply` got as far as writing. If not, its error came from the callback or from a check. */
  #isWriting = false;
  #reservation: WithReservation | undefined;
  /** In an eventual namespace: when the value of the last attempt expires. 0 if it found none. */
  #seenValueEndMs = 0;

  constructor(client: KeyOperations, key: string, change: Change<Value>, options: UpdateOptions<Value>) {
    [this.#client, this.#key, this.#change, this.#options] = [client, key, change, options];
  }

  /** Returns `undefined` if nothing was written, and a retry is worthwhile. */
  async attempt(): Promise<Updated<Value> | undefined> {
    // A strong key is reserved from attempt 2 on, or a distant region would lose every race. An eventual key is
    // reserved only from attempt 5 on, because most conflicts end before then.
    if (++this.#attempts > (this.#isStrong ? 1 : STRICT_ATTEMPTS + 1))
      this.#reservation ??= { [RESERVATION]: randomHex(16) };
    // Attempt 1 may read optimistically, and in a strong namespace so may attempt 2. Later attempts read from a
    // majority, so that a lagging replica cannot fail them all.
    const mayReadOptimistically = this.#attempts <= (this.#isStrong ? 2 : 1) && this.#mayReadOptimistically;
    const readResult = await this.#read(
      mayReadOptimistically ? { ...this.#reservation, [OPTIMISTIC_READ]: true } : this.#reservation,
    );
    if (!readResult.isOptimistic) return this.#apply(readResult);
    return this.#applyOptimistic(
      readResult,
      this.#reservation ? undefined : () => this.#retryOptimisticRead(readResult),
    );
  }

  /**
   * An optimistic read relies on the write to detect staleness, which two options prevent. With the caller's own
   * condition, a rejection could be due to the condition or to a stale read. With an idempotency key, a success could
   * be the replayed response to an earlier call.
   */
  get #mayReadOptimistically(): boolean {
    const options: PutOptions = this.#options;
    return !('ifMatch' in options || 'ifNoneMatch' in options) && options.idempotencyKey === undefined;
  }

  /** Like `#apply`, for a value that may be stale. If the write is rejected as a conflict, continues with `ifStale`. */
  async #applyOptimistic(
    optimisticRead: KeyRead<Value>,
    ifStale?: () => Promise<Updated<Value> | undefined>,
  ): Promise<Updated<Value> | undefined> {
    try {
      const updated = await this.#apply(optimisticRead);
      if (updated) return updated;
    } catch (error) {
      // The error may be due only to a stale value, if it came before the write, or if the write was rejected for its
      // content, such as its size. So read from a majority. If the value is the same, the error stands.
      if (this.#isWriting && !isRefusalOfContent(error)) throw error;
      const readResult = await this.#read();
      if (readResult.entry?.context === optimisticRead.entry?.context) throw error;
      return this.#apply(readResult);
    }
    return ifStale?.();
  }

  /**
   * Retries within the same attempt, and so without a reservation: one stale read does not indicate contention. The
   * rejected write has usually given the node the current value, so this reads optimistically again. Only if that
   * returns the same stale value does it read from a majority.
   */
  async #retryOptimisticRead(staleRead: KeyRead<Value>): Promise<Updated<Value> | undefined> {
    const readResult = await this.#read({ [OPTIMISTIC_READ]: true });
    if (!readResult.isOptimistic) return this.#apply(readResult);
    return readResult.context === staleRead.context
      ? this.#apply(await this.#read())
      : this.#applyOptimistic(readResult);
  }

  /**
   * Calls the callback with the value that was read, and writes its result. Returns `undefined` if a retry is needed.
   */
  async #apply(read: KeyRead<Value>): Promise<Updated<Value> | undefined> {
    const { entry, context, conflict, digits } = read;
    const { merge, schema, create } = this.#options;
    this.#isWriting = false;
    if (conflict !== undefined) this.#checkEventual(read);
    if (!entry && create === false) throw errors.notFound(this.#key);
    if (entry && schema) await validateEntry(schema, entry, this.#key);
    // These are copies, because the callback may mutate its argument.
    const oldFields =
      conflict !== undefined && merge === 'fields' ? this.#fieldsOf(entry ? entry.value : {}, digits) : undefined;
    const value = await this.#change(
      entry?.siblings && !oldFields ? await this.#combine(entry.siblings) : entry?.value,
    );
    if (schema) await this.#client.check(value, digits);
    const changes = oldFields && this.#changesOf(oldFields, value, read);
    this.#isWriting = true;
    try {
      const written = await (changes
        ? this.#client.merge(changes, { ...this.#writeOptions, context, create: !entry })
        : this.#client.put(value, { ...retainedOptionsOf(entry), ...this.#writeOptions, context }, digits));
      return { ...written, value };
    } catch (error) {
      if (this.#isWriteConflict(error) || (rejectsContext(error) && ++this.#rejectedContexts < REJECTED_CONTEXTS_MAX))
        return undefined;
      throw error;
    }
  }

  /** Rejects what an eventual namespace could get wrong in silence. */
  #checkEventual({ entry, conflict }: KeyRead<Value>): void {
    const { merge, whole, create, expiresAt, contentType, encoding }: UpdateOptions<Value> & PutOptions = this.#options;
    const key = this.#key;
    if (!merge && !whole) throw errors.needsChoice(key);
    if (merge === 'fields' && whole) throw errors.twoChoices(key);
    if (merge !== 'fields' && conflict === 'lww')
      throw errors.siblingsUnderLww(key, merge ? 'a function as `merge`' : '`whole: true`');
    if (merge !== 'fields' && create === false) throw errors.createNeedsFields(key);
    if (merge === 'fields' && (expiresAt !== undefined || (contentType ?? encoding) !== undefined))
      throw errors.notByFields(key, 'set `expiresAt` or `contentType`');
    if (!entry && create !== true && this.#seenValueEndMs > Date.now()) throw errors.deletedMeanwhile(key);
    this.#seenValueEndMs = entry ? Date.parse(entry.expiresAt ?? '') || Number.POSITIVE_INFINITY : 0;
  }

  async #combine(siblings: readonly SiblingSeen<Value>[]): Promise<Value> {
    const { merge } = this.#options;
    if (typeof merge !== 'function') throw errors.unresolvedConflict(this.#key, siblings);
    const merged = await merge(siblings.map(({ value }) => value));
    // The callback would take `undefined` for a missing key, and its result would then replace all siblings.
    if (merged === undefined) throw errors.mergedToUndefined(this.#key);
    return merged;
  }

  #fieldsOf(value: unknown, digits: Digits | undefined): Fields {
    const fields = storedFields(value, digits);
    if (!fields) throw errors.notByFields(this.#key, 'change a value that is not an object');
    return fields;
  }

  /** A field merge changes all siblings, but the callback saw only the winner. */
  #changesOf(oldFields: Fields, value: Value, { entry, digits }: KeyRead<Value>): FieldChanges {
    const changes = changesBetween(oldFields, this.#fieldsOf(value, digits));
    const siblings = entry?.siblings ?? [];
    const isOverwritten = ({ value: sibling }: SiblingSeen): boolean =>
      overwritesSibling(changes.merge, oldFields, storedFields(sibling, digits) ?? sibling);
    if (siblings.slice(1).some(isOverwritten)) throw errors.unresolvedConflict(this.#key, siblings);
    return changes;
  }

  /** Releases the reservation, if this update has one. */
  releaseReservation(): void {
    const options = { namespace: this.#options.namespace, timeoutMs: RELEASE_TIMEOUT_MS, ...this.#reservation };
    if (this.#reservation) this.#client.releaseReservation(options).catch(() => undefined);
  }

  async #read(extraOptions?: WithReservation | WithOptimisticRead): Promise<KeyRead<Value>> {
    const { namespace, consistency, timeoutMs, signal } = this.#options;
    const readResult = await this.#client.read<Value>({
      namespace,
      consistency,
      timeoutMs,
      signal,
      ...extraOptions,
    });
    this.#isStrong ||= readResult.head.version !== undefined;
    return readResult;
  }

  /** The options of this attempt's write. */
  get #writeOptions(): PutOptions {
    const { merge: _merge, schema: _schema, whole: _whole, create, ...options } = this.#options;
    // `overlap` says which writes since the read make this write fail:
    // - `refuse-all`: any write that has reached the node
    // - `refuse-region`: a put, delete or field merge in this region. A field merge also fails if any region has put
    //   the key, or incremented a field that it sets.
    // - `refuse`, in a strong namespace: any write
    const eventualOverlap = this.#attempts > STRICT_ATTEMPTS ? 'refuse-region' : 'refuse-all';
    // With `create: false`, `ifMatch: '*'` requires a live value. The context alone would still match if the value has
    // expired since the read.
    const liveCondition = this.#isStrong && create === false ? { ifMatch: '*' } : undefined;
    return { ...liveCondition, ...options, ...this.#reservation, overlap: this.#isStrong ? 'refuse' : eventualOverlap };
  }

  /** Whether the write failed only because the key has changed since the read, so that another attempt may succeed. */
  #isWriteConflict(error: unknown): boolean {
    const options = this.#options;
    // The caller's own condition would fail on every retry.
    if (!(error instanceof MeridianRequestError) || 'ifMatch' in options || 'ifNoneMatch' in options) return false;
    // The put kept the old value's expiry time, which has passed since the read. Either the value has expired, or
    // another writer has extended it.
    const hasRetainedExpiryPassed = isExpiryInPast(error) && !('expiresAt' in options);
    // After the strict attempts, a put from another region can also show up as one of two other errors: its value has
    // no fields to merge into, or the key has reached its limit of siblings (a detail in `error.figures`).
    const isReplaced =
      this.#attempts > STRICT_ATTEMPTS && (error.code === 'WRONG_TYPE' || 'siblingsMax' in error.figures);
    this.lastRequestId = error.requestId;
    return error.code === 'CONDITION_FAILED' || error.code === 'KEY_NOT_FOUND' || hasRetainedExpiryPassed || isReplaced;
  }
}

function rejectsContext(error: unknown): boolean {
  return error instanceof MeridianRequestError && error.code === 'INVALID_CONTEXT';
}

/** Whether a write was rejected because its `expiresAt` is in the past. */
function isExpiryInPast({ code, figures }: MeridianRequestError): boolean {
  return code === 'INVALID_BODY' && figures.reason === 'expired';
}

/** The old value's media type and expiry, which the new value keeps. Siblings keep their latest expiry. */
function retainedOptionsOf({ contentType, encoding, expiresAt, siblings = [] }: Partial<ReadEntry> = {}): PutOptions {
  return { contentType, encoding, expiresAt: siblings.map((one) => one.expiresAt).reduce(laterOf, expiresAt) };
}

/** The later of two expiry times, where `null` means never. */
function laterOf(one: string | null | undefined, other: string | null | undefined): string | null | undefined {
  if (one === null || other === null) return null;
  if (one === undefined || other === undefined) return one ?? other;
  return Date.parse(one) < Date.parse(other) ? other : one;
}
