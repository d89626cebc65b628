import { TRAVEL_MS, timerDelayMs } from './connection.ts';
import { MeridianRequestError, MeridianUnreachableError } from './errors.ts';
import { refusal } from './given-options.ts';
import type { RequestOptions, WriteOptions } from './options.ts';
import { pause } from './patience.ts';
import { mayBeApplied } from './retries.ts';
import { randomHex } from './runtimes.ts';
import { SKIPS_QUEUE, type WithSkipsQueue } from './slots.ts';
import { TURN, type WithTurn } from './turn.ts';
import type { ReadEntry, Written } from './types.ts';
import type { HeldLock, LockOptions } from './watch/types.ts';

const TTL_SECONDS = 15;
/** The holder gives up this long before the TTL ends, because nodes decide that by their own clocks. At most a third of it. */
const MARGIN_MS_MAX = 2_000;
/** One read waits this long for the lock to become free. After that, a node that has stopped is noticed. */
const HOLD_MS = 5_000;
const RETRY_MS = 250;
/** Timers stand still while the machine sleeps, so a holder looks this often whether its time is over. */
const EXPIRY_CHECK_MS = 250;
const REQUEST_MS_MAX = 10_000;
/** The pause after a refusal that needs a fix, and between the tries to remove a lock in the background. */
const SLOW_RETRY_MS = 1_000;
/** A waiter warns if its requests have failed for this long. */
const SILENT_MS_MAX = 10_000;
/**
 * A call that fails waits this long for the removal of a lock that it may have taken, because the program may end with the call. The
 * removal goes on after that, but the caller need not wait for a node that hangs.
 */
const CLEAN_UP_MS_MAX = 1_000;

/** The requests of a lock, in its namespace and at level strong. */
export interface LockedKey {
  readonly key: string;
  create(value: unknown, options: WriteOptions): Promise<Written>;
  read(options: RequestOptions): Promise<ReadEntry | undefined>;
  /** Resolves when it is this caller's turn to take the lock, or after `holdMs`. */
  untilTurn(holdMs: number, options: RequestOptions): Promise<void>;
  touch(ttlSeconds: number, options: WriteOptions): Promise<Written | undefined>;
  delete(options: WriteOptions): Promise<unknown>;
}

interface Failure {
  readonly error: unknown;
}

/** A moment by both clocks: one can be set back, and the other stands still while the machine sleeps. */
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
  const { ttlSeconds = TTL_SECONDS, waitMs = Number.POSITIVE_INFINITY, signal } = options;
  if (typeof work !== 'function')
    throw refusal(
      'work',
      '`lock` takes the work as a function: `lock(key, { ttlSeconds }, async ({ fence, signal }) => ...)`.',
    );
  if (!Number.isInteger(ttlSeconds) || ttlSeconds < 1)
    throw refusal('ttlSeconds', 'The TTL of a lock must be whole seconds, 1 or more.');
  if (!(waitMs >= 0)) throw refusal('waitMs', '`waitMs` must be a number of milliseconds, 0 or more.');
  signal?.throwIfAborted();
  const lock = new Lock(key, ttlSeconds);
  const acquiring = lock.acquire(waitMs, signal);
  const fence = await unlessAborted(acquiring, signal).catch(async (error: unknown) => {
    const release = () => lock.release();
    await atMost(CLEAN_UP_MS_MAX, acquiring.then(release, release));
    throw needsStrongNamespace(error) ?? error;
  });
  try {
    const result = await work({ fence, signal: signal ? AbortSignal.any([signal, lock.lost]) : lock.lost });
    lock.ensureHeld();
    return result;
  } finally {
    await lock.release();
  }
}

function unlessAborted<Result>(promise: Promise<Result>, signal: AbortSignal | undefined): Promise<Result> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal?.reason as Error);
    signal?.addEventListener('abort', abort);
    if (signal?.aborted) abort();
    void promise.then(resolve, reject).finally(() => signal?.removeEventListener('abort', abort));
  });
}

function atMost(ms: number, promise: Promise<void>): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    void promise.finally(() => {
      clearTimeout(timer);
      resolve();
    });
  });
}

/** The node's own message is about the conditions of the request, which the caller has not written. */
function needsStrongNamespace(error: unknown): MeridianRequestError | undefined {
  if (!(error instanceof MeridianRequestError) || error.code !== 'CONDITION_NEEDS_STRONG_NAMESPACE') return undefined;
  const detail =
    "A lock needs a namespace of mode strong. Create one with `putNamespace('locks', { mode: 'strong' })`, and pass `{ namespace: 'locks' }`.";
  return new MeridianRequestError(error.status, error.code, detail, error.figures, undefined, error.requestId);
}

/**
 * A key with a TTL, whose value names its holder. Its TTL is counted from when a request was sent, which is before any node began
 * to count it. No request has an idempotency key, because a key remembers only a thousand. After an unknown outcome, a read decides.
 */
class Lock {
  readonly #key: LockedKey;
  readonly #ttlSeconds: number;
  readonly #safeMs: number;
  /** A node that hangs must leave time to ask another. */
  readonly #requestMs: number;
  readonly #holder = randomHex(16);
  readonly #warned = new Set<string>();
  readonly #lost = new AbortController();
  readonly #released = new AbortController();
  /** Of the last version that is known to be this holder's. */
  #etag: string | undefined;
  /** The time since the request was sent that has created or last renewed the lock, or since the first that may have created it. */
  #age: (() => number) | undefined;
  /** The time since the last request to create the lock has ended without an outcome. A node may apply it until its timeout is over. */
  #sinceDoubt: (() => number) | undefined;
  /** Why the last renewal has failed, if it has. */
  #failure: unknown;
  #lossTimer: ReturnType<typeof setTimeout> | undefined;
  #renewing: Promise<void> | undefined;
  /** Set once it has a place in the line. */
  #reservation: WithTurn | undefined;

  constructor(key: LockedKey, ttlSeconds: number) {
    this.#key = key;
    this.#ttlSeconds = ttlSeconds;
    this.#safeMs = 1_000 * ttlSeconds - Math.min(MARGIN_MS_MAX, (1_000 * ttlSeconds) / 3);
    this.#requestMs = Math.min(REQUEST_MS_MAX, Math.max(1_000, this.#safeMs / 4));
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Returns the fence. It goes on through outages, once a node has answered. */
  async acquire(waitMs: number, signal: AbortSignal | undefined): Promise<number> {
    const waited = stopwatch();
    let failing: (() => number) | undefined;
    for (let hasResponded = false; ; ) {
      try {
        signal?.throwIfAborted();
        const fence = await this.#tryAcquire(signal);
        if (fence !== undefined) return fence;
        [hasResponded, failing] = [true, undefined];
        if (waited() >= waitMs) throw this.#error('LOCK_BUSY', 'Somebody else holds the lock.');
        this.#reservation = { [TURN]: this.#holder };
        await this.#key.untilTurn(Math.min(HOLD_MS, waitMs - waited()), {
          ...this.#optionsOfRequest(signal),
          ...this.#reservation,
        });
      } catch (error) {
        hasResponded ||= error instanceof MeridianRequestError || wasQueued(error) || this.#age !== undefined;
        if (!isTransient(error) || !hasResponded || waited() >= waitMs) throw error;
        failing ??= stopwatch();
        if (failing() >= SILENT_MS_MAX) this.#warn('cannot be taken, and is tried again', error);
        await pause(RETRY_MS * (1 + Math.random()), signal);
      }
    }
  }

  async #tryAcquire(signal: AbortSignal | undefined): Promise<number | undefined> {
    const [age, wasInDoubt] = [stopwatch(), this.#age !== undefined];
    let head: Written['head'] | undefined;
    try {
      // An abort would not stop the node, and only its answer tells when there is a lock to remove.
      const conditions = {
        ifNoneMatch: '*',
        ttlSeconds: this.#ttlSeconds,
        ...this.#optionsOfRequest(undefined),
        ...this.#reservation,
        // The first try is a call like any other. Later, those behind it in the line would wait too.
        [SKIPS_QUEUE]: this.#reservation !== undefined,
      } as const;
      ({ head } = await this.#key.create({ holder: this.#holder }, conditions));
      this.#age = age;
    } catch (error) {
      if (mayBeApplied(error)) [this.#age, this.#sinceDoubt] = [this.#age ?? age, stopwatch()];
      if (!isConditionFailure(error)) throw error;
      head = wasInDoubt ? await this.#ownHead(this.#optionsOfRequest(signal)) : undefined;
    }
    if (!head) return undefined;
    if (head.version === undefined)
      throw refusal('endpoint', 'A lock needs the `ETag` of the response, but a proxy has removed or replaced it.');
    this.#etag = head.etag;
    signal?.throwIfAborted();
    // The answer may have taken so long that too little of the TTL is left for any work.
    if (this.#leftMs() < this.#safeMs / 2 && !(await this.#renew(signal))) return undefined;
    if (this.#leftMs() <= 0)
      throw refusal('ttlSeconds', "The lock's requests take longer than its TTL allows. Give it a longer TTL.");
    this.#watchTtl();
    this.#renewing = this.#keepRenewing();
    return head.version;
  }

  async #ownHead(options: RequestOptions): Promise<Written['head'] | undefined> {
    const entry = await this.#key.read(options);
    return (entry?.value as { readonly holder?: unknown } | null | undefined)?.holder === this.#holder
      ? entry?.head
      : undefined;
  }

  #leftMs(): number {
    return this.#safeMs - (this.#age?.() ?? Number.POSITIVE_INFINITY);
  }

  #watchTtl(): void {
    clearTimeout(this.#lossTimer);
    const checkExpiry = (): void => (this.#leftMs() > 0 ? this.#watchTtl() : this.#loseByTime());
    this.#lossTimer = setTimeout(checkExpiry, timerDelayMs(Math.min(EXPIRY_CHECK_MS, this.#leftMs())));
  }

  async #keepRenewing(): Promise<void> {
    const signal = AbortSignal.any([this.#released.signal, this.lost]);
    while (!signal.aborted) {
      try {
        await pause(timerDelayMs(Math.max(RETRY_MS / 5, this.#leftMs() - (this.#safeMs * 2) / 3)), signal);
        if (this.#leftMs() <= 0) this.#loseByTime();
        // A renewal that is under way is not aborted by the release, which needs its tag.
        else if (!(await this.#renew(this.lost))) this.#lose('Its key has expired, or somebody else has changed it.');
        else if (!signal.aborted) this.#watchTtl();
        this.#failure = undefined;
      } catch (error) {
        if (!signal.aborted) await this.#afterFailedRenewal(error, signal);
      }
    }
  }

  /** The lock stays valid after a refusal, and a token may be renewed meanwhile. So the renewal is tried until the lock is lost. */
  async #afterFailedRenewal(error: unknown, signal: AbortSignal): Promise<void> {
    this.#failure = error;
    if (isTransient(error)) return;
    if (error instanceof MeridianRequestError && error.code === 'NAMESPACE_NOT_FOUND')
      return this.#lose('Its namespace is gone.');
    this.#warn('cannot be renewed, and will be lost', error);
    await pause(Math.min(SLOW_RETRY_MS, this.#safeMs / 8), signal).catch(() => undefined);
  }

  /** Returns `false` if the key is no longer this holder's. An earlier renewal without an answer may have changed its tag. */
  async #renew(signal: AbortSignal | undefined): Promise<boolean> {
    const options = this.#optionsOfRequest(signal);
    for (;;) {
      const age = stopwatch();
      const written = await this.#key
        .touch(this.#ttlSeconds, { ...options, ifMatch: this.#etag })
        .catch(ignoreConditionFailure);
      if (written) this.#age = age;
      this.#etag = (written?.head ?? (await this.#ownHead(options)))?.etag;
      if (written || this.#etag === undefined) return written !== undefined;
    }
  }

  #optionsOfRequest(signal: AbortSignal | undefined): RequestOptions & WithSkipsQueue {
    return { signal, timeoutMs: this.#requestMs, [SKIPS_QUEUE]: true };
  }

  #loseByTime(): void {
    const why = this.#failure === undefined ? '' : ` (${messageOf(this.#failure)})`;
    this.#lose(`It could not be renewed in time${why}.`);
  }

  #lose(why: string): void {
    const error = this.#error('LOCK_LOST', `The lock is lost. ${why} Somebody else may hold it now.`);
    this.#lost.abort(this.#failure === undefined ? error : Object.assign(error, { cause: this.#failure }));
  }

  /** A process that was paused may come here before its timers. @throws LOCK_LOST */
  ensureHeld(): void {
    if (this.#leftMs() <= 0) this.#loseByTime();
    this.lost.throwIfAborted();
  }

  /** Never rejects: a lock that cannot be deleted expires. */
  async release(): Promise<void> {
    this.#released.abort();
    clearTimeout(this.#lossTimer);
    await this.#renewing;
    // Those behind it in the line need not wait for it.
    if (this.#reservation && !this.#renewing)
      void this.#key.untilTurn(0, { timeoutMs: CLEAN_UP_MS_MAX, ...this.#reservation }).catch(() => undefined);
    if (this.#age === undefined) return;
    // The tag may be outdated, or another node may answer.
    const failure = (await this.#remove(this.#etag)) && (await this.#remove());
    void this.#keepRemoving(failure);
  }

  /** Goes on for the time of one request after a failure, and for as long as a request without an answer may still create the lock. */
  async #keepRemoving(first: Failure | undefined): Promise<void> {
    const [since, lateMs] = [stopwatch(), this.#requestMs + TRAVEL_MS];
    const mayAppear = (): boolean => (this.#sinceDoubt?.() ?? lateMs) < lateMs;
    let failure = first;
    for (let isInDoubt = mayAppear(); failure ? isTransient(failure.error) && since() < lateMs : isInDoubt; ) {
      await pause(SLOW_RETRY_MS, undefined);
      isInDoubt = mayAppear();
      failure = await this.#remove();
    }
    if (failure) this.#warn(`could not be released, and may stay for ${this.#ttlSeconds} s`, failure.error);
  }

  /** Deletes the key if it is this holder's. Without a tag, it reads first. */
  async #remove(known?: string): Promise<Failure | undefined> {
    const options = this.#optionsOfRequest(undefined);
    try {
      const etag = known ?? (await this.#ownHead(options))?.etag;
      if (etag !== undefined) await this.#key.delete({ ...options, ifMatch: etag });
      return undefined;
    } catch (error) {
      return error instanceof MeridianRequestError && error.code === 'NAMESPACE_NOT_FOUND' ? undefined : { error };
    }
  }

  /** Once for each call of `lock`, and not for the process: the next failure may be days later. */
  #warn(what: string, error: unknown): void {
    if (this.#warned.has(what)) return;
    this.#warned.add(what);
    console.warn(`Meridian: The lock ${JSON.stringify(this.#key.key)} ${what}: ${messageOf(error)}`);
  }

  #error(code: string, detail: string): MeridianRequestError {
    return new MeridianRequestError(409, code, detail, { key: this.#key.key });
  }
}

function isConditionFailure(error: unknown): boolean {
  return error instanceof MeridianRequestError && error.code === 'CONDITION_FAILED';
}

/** Whether the request has run out of time in the client's own queue, which says nothing about the nodes. */
function wasQueued(error: unknown): boolean {
  return error instanceof MeridianUnreachableError && error.isTimeout && !error.wasSent;
}

function ignoreConditionFailure(error: unknown): undefined {
  if (isConditionFailure(error)) return undefined;
  throw error;
}

/** Whether the same request may succeed later without a fix. A full quota has the status 507, but stays until somebody makes room. */
function isTransient(error: unknown): boolean {
  if (!(error instanceof MeridianRequestError)) return error instanceof MeridianUnreachableError;
  return error.retry === 'retry' || error.retry === 'later' || (error.retry === 'check' && error.status >= 500);
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
