// Distributed locks on a key in a strong namespace: acquisition, TTL renewal, loss detection and release.
// Waiters join a queue that nodes keep for the key. The option `RESERVATION` identifies a waiter's place (its reservation).
// `fence` is the fencing token: the key's version at acquisition, which is higher for each later holder.
// A `head` is a response's ETag and version.

import { backoffMs } from '../../../core/src/base/backoff.ts';
import { MeridianRequestError, MeridianUnreachableError } from '../api/errors.ts';
import type { RequestOptions, WriteOptions } from '../api/options.ts';
import type { ReadEntry, Written } from '../api/types.ts';
import type { HeldLock, LockOptions } from '../api/watch-types.ts';
import { invalidArgumentError } from '../arguments/validators.ts';
import { mayBeApplied } from '../http/outcomes.ts';
import { SKIPS_QUEUE, type WithSkipsQueue } from '../http/slots.ts';
import { RESERVATION, type WithReservation } from '../requests/reservations.ts';
import { randomHex } from '../runtime/runtimes.ts';
import { pause, timerDelayMs } from '../runtime/timers.ts';
import { TRAVEL_MS } from '../sending/connection.ts';

const DEFAULT_TTL_SECONDS = 15;
/**
 * The holder treats the lock as lost this long before the TTL ends, because nodes judge expiry by
 * their own clocks. The margin is at most a third of the TTL.
 */
const MARGIN_MS_MAX = 2_000;
/** How long one long poll waits for the lock to become free. A stopped node is detected after that. */
const LONG_POLL_MS = 5_000;
const RETRY_MS = 250;
/** A waiter's pause doubles with each sign of overload in a row, up to this, so that many waiters let a slow node recover. */
const RETRY_MS_MAX = 4_000;
/** How often a holder checks whether its lock has expired. It polls because timers do not advance while the machine sleeps. */
const EXPIRY_CHECK_MS = 250;
const REQUEST_MS_MAX = 10_000;
/** The pause after a non-transient rejection, and between background attempts to remove a lock. */
const SLOW_RETRY_MS = 1_000;
/** A waiter warns if its requests have been failing for this long. */
const WARN_AFTER_FAILING_MS = 10_000;
/**
 * How long a failing call waits for the removal of a lock that it may have acquired, because the program may exit
 * after the call. The removal continues after that, but the caller need not wait for a hung node.
 */
const CLEAN_UP_MS_MAX = 1_000;

/** The operations on a lock's key, bound to its namespace and the level `strong`. */
export interface LockedKey {
  readonly key: string;
  create(value: unknown, options: WriteOptions): Promise<Written>;
  read(options: RequestOptions): Promise<ReadEntry | undefined>;
  /** Resolves when this caller is first in the queue for the free lock, or after `holdMs`. */
  untilTurn(holdMs: number, options: RequestOptions): Promise<void>;
  /** Renews the key's TTL. */
  touch(ttlSeconds: number, options: WriteOptions): Promise<Written | undefined>;
  delete(options: WriteOptions): Promise<unknown>;
}

interface Failure {
  readonly error: unknown;
}

/** Measures elapsed time with both clocks: the wall clock can be set back, and the monotonic clock stops while the machine sleeps. */
function stopwatch(): () => number {
  const [wallMs, monotonicMs] = [Date.now(), performance.now()];
  return () => Math.max(Date.now() - wallMs, performance.now() - monotonicMs);
}

/** See `MeridianClient.lock`. */
export async function withLock<Result>(
  key: LockedKey,
  options: LockOptions,
  work: (lock: HeldLock) => Result | Promise<Result>,
): Promise<Result> {
  const { ttlSeconds = DEFAULT_TTL_SECONDS, waitMs = Number.POSITIVE_INFINITY, signal } = options;
  if (typeof work !== 'function')
    throw invalidArgumentError(
      'work',
      '`lock` takes the work as a function: `lock(key, { ttlSeconds }, async ({ fence, signal }) => ...)`.',
    );
  if (!Number.isInteger(ttlSeconds) || ttlSeconds < 1)
    throw invalidArgumentError('ttlSeconds', 'The TTL of a lock must be whole seconds, 1 or more.');
  if (!(waitMs >= 0)) throw invalidArgumentError('waitMs', '`waitMs` must be a number of milliseconds, 0 or more.');
  signal?.throwIfAborted();
  const lock = new Lock(key, ttlSeconds);
  const acquiring = lock.acquire(waitMs, signal);
  const fence = await unlessAborted(acquiring, signal).catch(async (error: unknown) => {
    const release = () => lock.release();
    await waitAtMost(CLEAN_UP_MS_MAX, acquiring.then(release, release));
    throw rewordNamespaceModeError(error) ?? error;
  });
  let result: Result;
  try {
    result = await work({ fence, signal: signal ? AbortSignal.any([signal, lock.lost]) : lock.lost });
    lock.ensureHeld();
  } finally {
    await lock.release();
  }
  // The release may have found the lock in other hands.
  lock.lost.throwIfAborted();
  return result;
}

function unlessAborted<Result>(promise: Promise<Result>, signal: AbortSignal | undefined): Promise<Result> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal?.reason as Error);
    signal?.addEventListener('abort', abort);
    if (signal?.aborted) abort();
    void promise.then(resolve, reject).finally(() => signal?.removeEventListener('abort', abort));
  });
}

function waitAtMost(ms: number, promise: Promise<void>): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    void promise.finally(() => {
      clearTimeout(timer);
      resolve();
    });
  });
}

/** Rewords the error: the node's own message refers to request conditions that the caller did not specify. */
function rewordNamespaceModeError(error: unknown): MeridianRequestError | undefined {
  if (!(error instanceof MeridianRequestError) || error.code !== 'CONDITION_NEEDS_STRONG_NAMESPACE') return undefined;
  const detail =
    "A lock needs a namespace of mode strong. Create one with `putNamespace('locks', { mode: 'strong' })`, and pass `{ namespace: 'locks' }`.";
  return new MeridianRequestError(error.status, error.code, detail, error.figures, undefined, error.requestId);
}

/**
 * A lock: a key with a TTL, whose value identifies the holder. The TTL is counted from when a request was
 * sent, which is before any node started counting. No request has an idempotency key, because writes become more
 * expensive once a key has accumulated a thousand of them. Instead, after a write with an unknown outcome, a read shows
 * who holds the lock.
 */
class Lock {
  readonly #key: LockedKey;
  readonly #ttlSeconds: number;
  /** The TTL minus the safety margin: how long the holder may rely on the lock after each renewal. */
  readonly #safeMs: number;
  /** The timeout per request, short enough to leave time to try another node if one hangs. */
  readonly #requestTimeoutMs: number;
  readonly #holderId = randomHex(16);
  readonly #shownWarnings = new Set<string>();
  readonly #lossController = new AbortController();
  readonly #releaseController = new AbortController();
  /** The ETag of the last version known to belong to this holder. */
  #etag: string | undefined;
  /**
   * A stopwatch that started when the request that created or last renewed the lock was sent. While it is unknown
   * whether the lock was created, it runs from the first request that may have created it. `undefined` before that.
   */
  #msSinceTtlStart: (() => number) | undefined;
  /**
   * The time since the last create request ended with an unknown outcome. A node may still apply that request until its timeout expires.
   */
  #msSinceUncertainCreate: (() => number) | undefined;
  /** The error of the last renewal, if it failed. */
  #renewalError: unknown;
  #lossTimer: ReturnType<typeof setTimeout> | undefined;
  #renewalLoop: Promise<void> | undefined;
  /** Set once this waiter has joined the lock's queue. */
  #reservation: WithReservation | undefined;

  constructor(key: LockedKey, ttlSeconds: number) {
    this.#key = key;
    this.#ttlSeconds = ttlSeconds;
    this.#safeMs = 1_000 * ttlSeconds - Math.min(MARGIN_MS_MAX, (1_000 * ttlSeconds) / 3);
    this.#requestTimeoutMs = Math.min(REQUEST_MS_MAX, Math.max(1_000, this.#safeMs / 4));
  }

  get lost(): AbortSignal {
    return this.#lossController.signal;
  }

  /** A contended key can take longer than a short TTL allows per request, so an unknown outcome doubles the time. */
  get #createTimeoutMs(): number {
    return this.#requestTimeoutMs * (this.#msSinceUncertainCreate ? 2 : 1);
  }

  /**
   * Acquires the lock, and returns the fencing token. Fails at once if no node is reachable at the start. Once a node
   * has responded, transient errors are retried until `waitMs` has passed.
   */
  async acquire(waitMs: number, signal: AbortSignal | undefined): Promise<number> {
    const waitedMs = stopwatch();
    let failingForMs: (() => number) | undefined;
    for (let hasResponded = false, failures = 0; ;) {
      try {
        signal?.throwIfAborted();
        const fence = await this.#tryAcquire(signal);
        if (fence !== undefined) return fence;
        [hasResponded, failingForMs] = [true, undefined];
        if (waitedMs() >= waitMs)
          throw this.#error(
            'LOCK_BUSY',
            'The lock was not acquired, because another caller holds it. Retry later, or raise `waitMs`.',
          );
        this.#reservation = { [RESERVATION]: this.#holderId };
        await this.#key.untilTurn(Math.min(LONG_POLL_MS, waitMs - waitedMs()), {
          ...this.#optionsOfRequest(signal),
          ...this.#reservation,
        });
        failures = 0;
      } catch (error) {
        // Two cases count like a response: the request never left the client's queue, or it may have created the lock.
        hasResponded ||=
          error instanceof MeridianRequestError || timedOutInClientQueue(error) || this.#msSinceTtlStart !== undefined;
        if (!isTransient(error) || !hasResponded || waitedMs() >= waitMs) throw error;
        failingForMs ??= stopwatch();
        if (failingForMs() >= WARN_AFTER_FAILING_MS)
          this.#warn(
            'cannot be taken because the requests to acquire it keep failing. The client is still retrying',
            error,
          );
        if (isOverload(error)) failures += 1;
        const pauseMs = backoffMs(failures, RETRY_MS, RETRY_MS_MAX) * (1 + Math.random());
        await pause(timerDelayMs(Math.min(pauseMs, waitMs - waitedMs())), signal);
      }
    }
  }

  /** Makes one attempt to create the key. Returns the fencing token, or `undefined` if the lock was not acquired. */
  async #tryAcquire(signal: AbortSignal | undefined): Promise<number | undefined> {
    const [age, mayHaveCreatedEarlier] = [stopwatch(), this.#msSinceTtlStart !== undefined];
    let head: Written['head'] | undefined;
    try {
      // Not abortable: the node could still create the lock after an abort, and the cleanup must wait for that.
      const conditions = {
        ifNoneMatch: '*',
        ttlSeconds: this.#ttlSeconds,
        ...this.#optionsOfRequest(undefined),
        timeoutMs: this.#createTimeoutMs,
        ...this.#reservation,
        // The first attempt waits in the client's request queue like any call. Later attempts hold a place in the
        // lock's queue, so they skip the client's: a delay would hold up the waiters behind them too.
        [SKIPS_QUEUE]: this.#reservation !== undefined,
      } as const;
      ({ head } = await this.#key.create({ holder: this.#holderId }, conditions));
      this.#msSinceTtlStart = age;
    } catch (error) {
      if (mayBeApplied(error))
        [this.#msSinceTtlStart, this.#msSinceUncertainCreate] = [this.#msSinceTtlStart ?? age, stopwatch()];
      if (!isConditionFailure(error)) throw error;
      // The key exists. An earlier attempt whose response was lost may have created it for this holder.
      head = mayHaveCreatedEarlier ? await this.#readHeadIfHolder(this.#optionsOfRequest(signal)) : undefined;
    }
    if (!head) return undefined;
    if (head.version === undefined)
      throw invalidArgumentError(
        'endpoint',
        'A lock needs the `ETag` response header, but a proxy has removed or replaced it. Configure the proxy to pass it on unchanged.',
      );
    this.#etag = head.etag;
    signal?.throwIfAborted();
    // The response may have taken so long that too little of the TTL is left for any work.
    if (this.#leftMs() < this.#safeMs / 2 && !(await this.#renew(signal))) return undefined;
    if (this.#leftMs() <= 0)
      throw invalidArgumentError(
        'ttlSeconds',
        'Acquiring or renewing the lock takes longer than its TTL allows. Give it a longer TTL with `ttlSeconds`.',
      );
    this.#scheduleExpiryCheck();
    this.#renewalLoop = this.#keepRenewing();
    return head.version;
  }

  /** Reads the key, and returns its ETag and version if its value names this holder. */
  async #readHeadIfHolder(options: RequestOptions): Promise<Written['head'] | undefined> {
    const entry = await this.#key.read(options);
    return (entry?.value as { readonly holder?: unknown } | null | undefined)?.holder === this.#holderId
      ? entry?.head
      : undefined;
  }

  /** How much longer the holder may rely on the lock. */
  #leftMs(): number {
    return this.#safeMs - (this.#msSinceTtlStart?.() ?? Number.POSITIVE_INFINITY);
  }

  #scheduleExpiryCheck(): void {
    clearTimeout(this.#lossTimer);
    const checkExpiry = (): void => (this.#leftMs() > 0 ? this.#scheduleExpiryCheck() : this.#markLostByExpiry());
    this.#lossTimer = setTimeout(checkExpiry, timerDelayMs(Math.min(EXPIRY_CHECK_MS, this.#leftMs())));
  }

  async #keepRenewing(): Promise<void> {
    const signal = AbortSignal.any([this.#releaseController.signal, this.lost]);
    while (!signal.aborted) {
      try {
        await pause(timerDelayMs(Math.max(RETRY_MS / 5, this.#leftMs() - (this.#safeMs * 2) / 3)), signal);
        if (this.#leftMs() <= 0) this.#markLostByExpiry();
        // The release does not abort an in-flight renewal, because it needs the renewal's ETag.
        else if (!(await this.#renew(this.lost)))
          this.#markLost('Its key has expired, or somebody else has changed it.');
        else if (!signal.aborted) this.#scheduleExpiryCheck();
        this.#renewalError = undefined;
      } catch (error) {
        if (!signal.aborted) await this.#afterFailedRenewal(error, signal);
      }
    }
  }

  /**
   * The lock stays valid after a rejected renewal, and an access token may be refreshed meanwhile. So
   * the renewal is retried until the lock is lost.
   */
  async #afterFailedRenewal(error: unknown, signal: AbortSignal): Promise<void> {
    this.#renewalError = error;
    if (isTransient(error)) return;
    if (error instanceof MeridianRequestError && error.code === 'NAMESPACE_NOT_FOUND')
      return this.#markLost('Its namespace was deleted.');
    this.#warn('cannot be renewed, and will be lost', error);
    await pause(Math.min(SLOW_RETRY_MS, this.#safeMs / 8), signal).catch(() => undefined);
  }

  /** Returns `false` if the key no longer belongs to this holder. An earlier renewal whose response was lost may have changed the ETag. */
  async #renew(signal: AbortSignal | undefined): Promise<boolean> {
    const options = this.#optionsOfRequest(signal);
    for (;;) {
      const age = stopwatch();
      const written = await this.#key
        .touch(this.#ttlSeconds, { ...options, ifMatch: this.#etag })
        .catch(ignoreConditionFailure);
      if (written) this.#msSinceTtlStart = age;
      this.#etag = (written?.head ?? (await this.#readHeadIfHolder(options)))?.etag;
      if (written || this.#etag === undefined) return written !== undefined;
    }
  }

  /** `SKIPS_QUEUE` exempts a request from the client's in-flight limit, so that other calls cannot delay it. */
  #optionsOfRequest(signal: AbortSignal | undefined): RequestOptions & WithSkipsQueue {
    return { signal, timeoutMs: this.#requestTimeoutMs, [SKIPS_QUEUE]: true };
  }

  #markLostByExpiry(): void {
    const why = this.#renewalError === undefined ? '' : ` (${messageOf(this.#renewalError)})`;
    this.#markLost(`It could not be renewed in time${why}.`);
  }

  #markLost(why: string): void {
    const error = this.#error(
      'LOCK_LOST',
      `The lock is lost. ${why} Another caller may hold it now, so stop the work that it protects.`,
    );
    this.#lossController.abort(
      this.#renewalError === undefined ? error : Object.assign(error, { cause: this.#renewalError }),
    );
  }

  /**
   * Checks the TTL directly, because a process that was paused may get here before its timers fire.
   * @throws LOCK_LOST
   */
  ensureHeld(): void {
    if (this.#leftMs() <= 0) this.#markLostByExpiry();
    this.lost.throwIfAborted();
  }

  /** Never rejects: a lock that cannot be deleted expires. */
  async release(): Promise<void> {
    this.#releaseController.abort();
    clearTimeout(this.#lossTimer);
    await this.#renewalLoop;
    // If the lock was never acquired (`#renewalLoop` is unset), leaves its queue, so that later waiters need not wait
    // for this one. A wait of 0 ms gives up the reservation.
    if (this.#reservation && !this.#renewalLoop)
      void this.#key.untilTurn(0, { timeoutMs: CLEAN_UP_MS_MAX, ...this.#reservation }).catch(() => undefined);
    if (this.#msSinceTtlStart === undefined) return;
    // If the delete fails, reads the key and tries once more: the ETag may have been stale, or another node may
    // respond.
    const first = await this.#remove(this.#etag);
    const onOtherHolder = (): void => {
      // Before its TTL has ended, only somebody else can have removed the lock.
      if (isConditionFailure(first?.error) && this.#leftMs() > 0) this.#markLost('Somebody else has changed its key.');
    };
    void this.#keepRemoving(first && (await this.#remove(undefined, onOtherHolder)));
  }

  /**
   * Keeps trying to remove the lock in the background, in two cases:
   * - The last removal failed with a transient error. It is retried for up to `requestLifetimeMs`.
   * - The last removal did not fail, but a create request with an unknown outcome may still be applied after it.
   * @param first the failure of the removal in `release`, if any
   */
  async #keepRemoving(first: Failure | undefined): Promise<void> {
    // `TRAVEL_MS` is the allowance for network time.
    const [elapsedMs, requestLifetimeMs] = [stopwatch(), this.#createTimeoutMs + TRAVEL_MS];
    const mayStillBeCreated = (): boolean =>
      (this.#msSinceUncertainCreate?.() ?? requestLifetimeMs) < requestLifetimeMs;
    let failure = first;
    for (
      let isInDoubt = mayStillBeCreated();
      failure ? isTransient(failure.error) && elapsedMs() < requestLifetimeMs : isInDoubt;
    ) {
      await pause(SLOW_RETRY_MS, undefined);
      isInDoubt = mayStillBeCreated();
      failure = await this.#remove();
    }
    if (failure)
      this.#warn(
        `could not be released, so other callers must wait until it expires. It may stay for ${this.#ttlSeconds} s`,
        failure.error,
      );
  }

  /** Deletes the key if it belongs to this holder. Without a known ETag, it reads the key first. */
  async #remove(knownEtag?: string, onOtherHolder?: () => void): Promise<Failure | undefined> {
    const options = this.#optionsOfRequest(undefined);
    try {
      const etag = knownEtag ?? (await this.#readHeadIfHolder(options))?.etag;
      if (etag === undefined) onOtherHolder?.();
      else await this.#key.delete({ ...options, ifMatch: etag });
      return undefined;
    } catch (error) {
      return error instanceof MeridianRequestError && error.code === 'NAMESPACE_NOT_FOUND' ? undefined : { error };
    }
  }

  /** Warns once per `lock` call, not once per process: the next failure may be days later. */
  #warn(what: string, error: unknown): void {
    if (this.#shownWarnings.has(what)) return;
    this.#shownWarnings.add(what);
    console.warn(`Meridian: The lock ${JSON.stringify(this.#key.key)} ${what}: ${messageOf(error)}`);
  }

  #error(code: string, detail: string): MeridianRequestError {
    return new MeridianRequestError(409, code, detail, { key: this.#key.key });
  }
}

/** Other failures cost a node nothing, and the lock should be taken soon after they end. */
function isOverload(error: unknown): boolean {
  return error instanceof MeridianUnreachableError
    ? error.isTimeout
    : error instanceof MeridianRequestError && ['RATE_LIMITED', 'OUTCOME_UNKNOWN'].includes(error.code);
}

function isConditionFailure(error: unknown): boolean {
  return error instanceof MeridianRequestError && error.code === 'CONDITION_FAILED';
}

/** Whether the request timed out in the client's own queue, which says nothing about the nodes. */
function timedOutInClientQueue(error: unknown): boolean {
  return error instanceof MeridianUnreachableError && error.isTimeout && !error.wasSent;
}

function ignoreConditionFailure(error: unknown): undefined {
  if (isConditionFailure(error)) return undefined;
  throw error;
}

/**
 * Whether the error is transient, so that the same request may succeed later. An exceeded quota has
 * the status 507, but persists until space is freed.
 */
function isTransient(error: unknown): boolean {
  if (!(error instanceof MeridianRequestError)) return error instanceof MeridianUnreachableError;
  // `retry` is the error's advice: `retry` now, retry `later`, or `check` first whether the write was applied.
  return error.retry === 'retry' || error.retry === 'later' || (error.retry === 'check' && error.status >= 500);
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
