// Implements `update`, a read-modify-write loop. Each *attempt* reads the key, passes its value to the caller's
// callback, and writes the result. If another writer has changed the key in between, the node rejects the write, and
// the next attempt starts.
//
// In a strong namespace, the first read is normally optimistic (the option `OPTIMISTIC_READ`): it asks only the nearest replica.
// That saves a round trip, and is safe because a write that is based on a stale read is rejected.
//
// In an eventual namespace, the write is a *field merge* if possible: it sends only the changed fields, so that
// concurrent writes to other fields survive. Otherwise it is a put of the whole value. If the key has siblings, the
// callback sees only the first, the *winner*, unless the caller's option `merge` combines them into one value.
//
// After repeated conflicts, the update takes a reservation (the option `RESERVATION`): a place in the key's queue at a node,
// which makes other writers wait between this update's read and its write.

import { backoffMs } from '../../../core/src/base/backoff.ts';
import { MeridianRequestError } from '../api/errors.ts';
import type { MergeOptions, PutOptions, RequestOptions, UpdateOptions, WriteOptions } from '../api/options.ts';
import type { Finding, ReadEntry, Updated, Written } from '../api/types.ts';
import { validateEntry } from '../arguments/schema.ts';
import { contextOfWinner } from '../arguments/values.ts';
import { isOfEventualNamespace } from '../http/responses.ts';
import type { Digits } from '../json/exact-json.ts';
import { isRefusalOfContent, OPTIMISTIC_READ, type WithOptimisticRead } from '../requests/optimistic-reads.ts';
import { RESERVATION, type WithReservation } from '../requests/reservations.ts';
import { randomHex } from '../runtime/runtimes.ts';
import { pause } from '../runtime/timers.ts';
import { changesBetween, type FieldChanges, type Fields, overwritesSibling, storedFields } from './changed-fields.ts';
import type { RetryQueue } from './retry-queue.ts';
import { type Surprise, warnOf } from './update-warnings.ts';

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

/** The client's operations on the key that is being updated. */
interface KeyOperations {
  /** The result has the key's `entry`, if it has a value, and has `OPTIMISTIC_READ` set if the read was optimistic. */
  read<Value>(key: string, options: RequestOptions): Promise<Finding<Value> & WithOptimisticRead>;
  /** Whether the key has a live value. Unlike `read`, this does not affect what `digits` returns. */
  hasValue(options: RequestOptions): Promise<boolean>;
  put(key: string, value: unknown, options: PutOptions): Promise<Written>;
  merge(changes: FieldChanges, options: MergeOptions & WriteOptions): Promise<Written>;
  /** The exact text of the integers beyond 2^53 that the last `read` rounded, so that they are written back intact. */
  digits(): Digits | undefined;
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
      if (performance.now() > retryDeadlineMs) throw contentionError(key, run.lastRequestId);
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
    if (!readResult[OPTIMISTIC_READ]) return this.#apply(readResult);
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
    optimisticRead: Finding<Value>,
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
  async #retryOptimisticRead(staleRead: Finding<Value>): Promise<Updated<Value> | undefined> {
    const readResult = await this.#read({ [OPTIMISTIC_READ]: true });
    if (!readResult[OPTIMISTIC_READ]) return this.#apply(readResult);
    return readResult.context === staleRead.context
      ? this.#apply(await this.#read())
      : this.#applyOptimistic(readResult);
  }

  /**
   * Calls the callback with the value that was read, and writes its result. Returns `undefined` if a retry is needed.
   */
  async #apply({ entry, context }: Finding<Value>): Promise<Updated<Value> | undefined> {
    const { merge, schema, create } = this.#options;
    this.#isWriting = false;
    if (!entry && create === false) throw notFound(this.#key);
    if (entry && schema) await validateEntry(schema, entry, this.#key);
    // This is a copy, because the callback may mutate its argument.
    const oldFields = this.#fieldsOf(entry ? entry.value : {});
    const values = entry?.siblings?.map((sibling) => sibling.value);
    const combinesSiblings = typeof merge === 'function' && values !== undefined;
    const value = await this.#change(
      combinesSiblings ? requireMergedValue(await merge(values), this.#key) : entry?.value,
    );
    // A put must replace only what the callback has seen: all siblings if they were combined, and otherwise the winner.
    const putOptions = {
      ...retainedOptionsOf(entry, combinesSiblings),
      context: combinesSiblings ? context : (contextOfWinner(entry) ?? context),
    };
    try {
      const newFields = this.#fieldsOf(value);
      this.#isWriting = true;
      const outcome = newFields && (await this.#writeChangedFields(oldFields, newFields, entry, context));
      if (typeof outcome === 'object') return { ...outcome, value };
      // No field merge was written, so put the whole value. If a field merge was ruled out unexpectedly, `outcome`
      // names the warning that says why.
      if (await this.#wouldReviveExpiredKey()) return undefined;
      const written = await this.#client.put(this.#key, value, {
        ...putOptions,
        ...this.#writeOptions,
        context: putOptions.context,
      });
      if (outcome && isOfEventualNamespace(written.head)) warnOf(outcome);
      if (values && !combinesSiblings) warnOf('siblingsLeft');
      return { ...written, value };
    } catch (error) {
      if (this.#isWriteConflict(error) || (rejectsContext(error) && ++this.#rejectedContexts < REJECTED_CONTEXTS_MAX))
        return undefined;
      throw error;
    }
  }

  /** Releases the reservation, if this update has one. */
  releaseReservation(): void {
    const options = { namespace: this.#options.namespace, timeoutMs: RELEASE_TIMEOUT_MS, ...this.#reservation };
    if (this.#reservation) this.#client.releaseReservation(options).catch(() => undefined);
  }

  async #read(extraOptions?: WithReservation | WithOptimisticRead): Promise<Finding<Value> & WithOptimisticRead> {
    const { namespace, consistency, timeoutMs, signal } = this.#options;
    const readResult = await this.#client.read<Value>(this.#key, {
      namespace,
      consistency,
      timeoutMs,
      signal,
      ...extraOptions,
    });
    this.#isStrong ||= readResult.head.version !== undefined;
    return readResult;
  }

  /**
   * The value's fields for a field merge. `undefined` if the value is not an object, or must be written whole, as in a
   * strong namespace. A condition or an idempotency key implies a strong namespace, since no other accepts one.
   */
  #fieldsOf(value: unknown): Fields | undefined {
    const { ifMatch, ifNoneMatch, idempotencyKey } = this.#writeOptions;
    const isStrong = this.#isStrong || (ifMatch ?? ifNoneMatch ?? idempotencyKey) !== undefined;
    return isStrong || this.#options.whole || this.#options.merge
      ? undefined
      : storedFields(value, this.#client.digits());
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

  /**
   * Writes a field merge. If that is impossible, writes nothing and returns the reason, as the name of a warning:
   * - `expiry`: a field merge cannot set `expiresAt`;
   * - `type`: it cannot change the value's type;
   * - `size`: the value is too large.
   */
  async #writeChangedFields(
    oldFields: Fields | undefined,
    newFields: Fields,
    entry: ReadEntry<Value> | undefined,
    context: string,
  ): Promise<Written | Surprise> {
    const options = { ...this.#writeOptions, context, create: entry === undefined };
    if (options.expiresAt !== undefined) return 'expiry';
    if (!oldFields || (options.contentType ?? options.encoding) !== undefined) return 'type';
    const changes = changesBetween(oldFields, newFields);
    const losingSiblings = entry?.siblings?.slice(1).map(({ value }) => this.#fieldsOf(value));
    try {
      const written = await this.#client.merge(changes, options);
      // A field merge changes all siblings, but the callback saw only the winner. Warn that the merge has overwritten
      // data that only another sibling had (`loserReplaced`), or else that unseen siblings remain (`siblingsLeft`).
      if (losingSiblings)
        warnOf(
          losingSiblings.some((loser) => overwritesSibling(changes.merge, oldFields, loser))
            ? 'loserReplaced'
            : 'siblingsLeft',
        );
      return written;
    } catch (error) {
      if (!(error instanceof MeridianRequestError)) throw error;
      if (error.code === 'VALUE_TOO_LARGE') return 'size';
      if (error.code === 'WRONG_TYPE' && entry?.contentType !== undefined) return 'type';
      throw error;
    }
  }

  /**
   * Whether the put would recreate a key that has expired since the read, despite `create: false`. A put with a new TTL
   * would do that, and an eventual namespace has no condition to prevent it, so this reads the key again.
   */
  async #wouldReviveExpiredKey(): Promise<boolean> {
    const { ttl, ttlSeconds, expiresAt, namespace, consistency, timeoutMs, signal } = this.#writeOptions;
    const keepsTtl = [ttl, ttlSeconds, expiresAt].every((option) => option === undefined);
    if (this.#options.create !== false || this.#isStrong || keepsTtl) return false;
    return !(await this.#client.hasValue({ namespace, consistency, timeoutMs, signal }));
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

/**
 * Rejects an `undefined` result of the option `merge`. The callback would take it for a missing key, and the callback's
 * result would then replace all siblings.
 */
function requireMergedValue<Value>(value: Value, key: string): Value {
  if (value !== undefined) return value;
  const detail = 'The function `merge` returned undefined. It must return the merged value. Nothing was written.';
  throw new MeridianRequestError(400, 'INVALID_PARAMETER', detail, { key });
}

function notFound(key: string): MeridianRequestError {
  const detail = 'The key has no value, and `update` was called with `create: false`. Nothing was written.';
  return new MeridianRequestError(404, 'KEY_NOT_FOUND', detail, { key });
}

function contentionError(key: string, requestId: string | undefined): MeridianRequestError {
  const detail = `Concurrent writes changed the key during each try of \`update\`, for ${RETRY_MS_MAX / 1_000} seconds. Nothing was written. For a hot key, use \`increment\` or \`merge\`.`;
  return new MeridianRequestError(412, 'CONDITION_FAILED', detail, { key }, undefined, requestId);
}

/** The old value's media type and expiry, which the new value keeps. Combined siblings keep their latest expiry. */
function retainedOptionsOf(
  { contentType, encoding, expiresAt, siblings }: Partial<ReadEntry> = {},
  combinesSiblings: boolean,
): PutOptions {
  const expiries = combinesSiblings ? (siblings ?? []).map((sibling) => sibling.expiresAt) : [];
  const latestExpiry = expiries.reduce(laterOf, expiresAt);
  return { contentType, encoding, expiresAt: latestExpiry };
}

/** The later of two expiry times, where `null` means never. */
function laterOf(one: string | null | undefined, other: string | null | undefined): string | null | undefined {
  if (one === null || other === null) return null;
  if (one === undefined || other === undefined) return one ?? other;
  return Date.parse(one) < Date.parse(other) ? other : one;
}
