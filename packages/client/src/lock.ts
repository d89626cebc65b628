import { TIMER_MS_MAX } from './connection.ts';
import { MeridianRequestError, MeridianUnreachableError } from './errors.ts';
import { refusal } from './given-options.ts';
import type { RequestOptions, WriteOptions } from './options.ts';
import { pause } from './patience.ts';
import type { ReadEntry, Written } from './types.ts';
import { isPassing } from './watch/stream.ts';
import type { HeldLock, LockOptions } from './watch/types.ts';

const TTL_SECONDS = 15;
/** The holder gives up this long before the lifetime ends, because nodes decide that by their own clocks. At most a third of it. */
const MARGIN_MS_MAX = 2_000;
/** One read waits this long for the lock to become free. After that, a node that has stopped is noticed. */
const HOLD_MS = 5_000;
const RETRY_MS = 250;
const REQUEST_MS_MAX = 10_000;

/** The requests of a lock, in its namespace and at level strong. */
export interface LockedKey {
  readonly key: string;
  create(value: unknown, options: WriteOptions): Promise<Written>;
  read(options: RequestOptions): Promise<ReadEntry | undefined>;
  /** Resolves when the key has no value, or after `holdMs`, with whether it has none. */
  untilFree(holdMs: number, options: RequestOptions): Promise<boolean>;
  touch(ttlSeconds: number, options: WriteOptions): Promise<Written | undefined>;
  delete(options: WriteOptions): Promise<unknown>;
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
    throw refusal('ttlSeconds', 'The lifetime of a lock must be whole seconds, 1 or more.');
  if (!(waitMs >= 0)) throw refusal('waitMs', '`waitMs` must be a number of milliseconds, 0 or more.');
  const lock = new Lock(key, ttlSeconds);
  const fence = await lock.acquire(waitMs, signal).catch((error: unknown) => {
    // A request without an answer may have taken the lock. The caller need not wait for the node that has failed.
    void lock.release();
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

/** The node's own message is about the conditions of the request, which the caller has not written. */
function needsStrongNamespace(error: unknown): MeridianRequestError | undefined {
  if (!(error instanceof MeridianRequestError) || error.code !== 'CONDITION_NEEDS_STRONG_NAMESPACE') return undefined;
  const detail =
    "A lock needs a namespace of mode strong. Create one with `putNamespace('locks', { mode: 'strong' })`, and pass `{ namespace: 'locks' }`.";
  return new MeridianRequestError(error.status, error.code, detail, error.figures);
}

/**
 * A key with a lifetime, whose value names its holder. Its lifetime is counted from when a request was sent, which is before any node began
 * to count it. No request has an idempotency key, because a key remembers only a thousand. After an unknown outcome, a read decides.
 */
class Lock {
  readonly #key: LockedKey;
  readonly #ttlSeconds: number;
  readonly #safeMs: number;
  readonly #holder = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) =>
    byte.toString(16).padStart(2, '0'),
  ).join('');
  readonly #lost = new AbortController();
  readonly #released = new AbortController();
  /** Of the last version that is known to be this holder's. */
  #etag: string | undefined;
  /** The time since the request was sent that has created or last renewed the lock, or since the first that may have created it. */
  #age: (() => number) | undefined;
  #lossTimer: ReturnType<typeof setTimeout> | undefined;
  #renewing: Promise<void> | undefined;

  constructor(key: LockedKey, ttlSeconds: number) {
    this.#key = key;
    this.#ttlSeconds = ttlSeconds;
    this.#safeMs = 1_000 * ttlSeconds - Math.min(MARGIN_MS_MAX, (1_000 * ttlSeconds) / 3);
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Returns the fence. It goes on through outages, once a node has answered. */
  async acquire(waitMs: number, signal: AbortSignal | undefined): Promise<number> {
    const waited = stopwatch();
    for (let hasAnswered = false; ; ) {
      try {
        const fence = await this.#take(signal);
        if (fence !== undefined) return fence;
        hasAnswered = true;
        do if (waited() >= waitMs) throw this.#error('LOCK_BUSY', 'Somebody else holds the lock.');
        while (!(await this.#key.untilFree(Math.min(HOLD_MS, waitMs - waited()), this.#optionsOfRequest(signal))));
      } catch (error) {
        hasAnswered ||= error instanceof MeridianRequestError || this.#age !== undefined;
        if (!isPassing(error) || !hasAnswered || waited() >= waitMs) throw error;
        await pause(RETRY_MS * (1 + Math.random()), signal);
      }
    }
  }

  async #take(signal: AbortSignal | undefined): Promise<number | undefined> {
    const [age, wasInDoubt] = [stopwatch(), this.#age !== undefined];
    let head: Written['head'] | undefined;
    try {
      const conditions = { ifNoneMatch: '*', ttlSeconds: this.#ttlSeconds, ...this.#optionsOfRequest(signal) } as const;
      ({ head } = await this.#key.create({ holder: this.#holder }, conditions));
      this.#age = age;
    } catch (error) {
      if (mayBeApplied(error)) this.#age ??= age;
      if (!isRefusal(error)) throw error;
      head = wasInDoubt ? await this.#ownHead(this.#optionsOfRequest(signal)) : undefined;
    }
    if (!head) return undefined;
    if (head.version === undefined)
      throw refusal('endpoint', 'A lock needs the `ETag` of the answer, but a proxy has removed or replaced it.');
    this.#etag = head.etag;
    // The answer may have taken so long that too little of the lifetime is left for any work.
    if (this.#leftMs() < this.#safeMs / 2 && !(await this.#renew(signal))) return undefined;
    if (this.#leftMs() <= 0)
      throw refusal(
        'ttlSeconds',
        'The requests of the lock take longer than it can be held. Give it a longer lifetime.',
      );
    this.#watchLifetime();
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

  #watchLifetime(): void {
    clearTimeout(this.#lossTimer);
    this.#lossTimer = setTimeout(
      () => this.#lose('It could not be renewed in time.'),
      Math.min(this.#leftMs(), TIMER_MS_MAX),
    );
  }

  async #keepRenewing(): Promise<void> {
    const signal = AbortSignal.any([this.#released.signal, this.lost]);
    while (!signal.aborted) {
      try {
        await pause(Math.min(Math.max(RETRY_MS / 5, this.#leftMs() - (this.#safeMs * 2) / 3), TIMER_MS_MAX), signal);
        if (this.#leftMs() <= 0) this.#lose('It could not be renewed in time.');
        // A renewal that is under way is not aborted by the release, which needs its tag.
        else if (!(await this.#renew(this.lost))) this.#lose('Its key has expired, or somebody else has changed it.');
        else if (!signal.aborted) this.#watchLifetime();
      } catch {
        // It is tried again until the lock is lost.
      }
    }
  }

  /** Returns `false` if the key is no longer this holder's. An earlier renewal without an answer may have changed its tag. */
  async #renew(signal: AbortSignal | undefined): Promise<boolean> {
    const options = this.#optionsOfRequest(signal);
    for (;;) {
      const age = stopwatch();
      const written = await this.#key.touch(this.#ttlSeconds, { ...options, ifMatch: this.#etag }).catch(unlessRefusal);
      if (written) this.#age = age;
      this.#etag = (written?.head ?? (await this.#ownHead(options)))?.etag;
      if (written || this.#etag === undefined) return written !== undefined;
    }
  }

  /** A node that hangs must leave time to ask another. */
  #optionsOfRequest(signal: AbortSignal | undefined): RequestOptions {
    return { signal, timeoutMs: Math.min(REQUEST_MS_MAX, Math.max(1_000, this.#safeMs / 4)) };
  }

  #lose(why: string): void {
    this.#lost.abort(this.#error('LOCK_LOST', `The lock is lost. ${why} Somebody else may hold it now.`));
  }

  /** A process that was paused may come here before its timers. @throws LOCK_LOST */
  ensureHeld(): void {
    if (this.#leftMs() <= 0) this.#lose('It could not be renewed in time.');
    this.lost.throwIfAborted();
  }

  /** Never rejects: a lock that cannot be deleted expires. */
  async release(): Promise<void> {
    this.#released.abort();
    clearTimeout(this.#lossTimer);
    await this.#renewing;
    if (this.#age === undefined) return;
    const options = this.#optionsOfRequest(undefined);
    for (let [tries, etag] = [0, this.#etag]; tries < 2; [tries, etag] = [tries + 1, undefined]) {
      try {
        etag ??= (await this.#ownHead(options))?.etag;
        if (etag !== undefined) await this.#key.delete({ ...options, ifMatch: etag });
        return;
      } catch {
        // The tag may be outdated, or another node may answer.
      }
    }
  }

  #error(code: string, detail: string): MeridianRequestError {
    return new MeridianRequestError(409, code, detail, { key: this.#key.key });
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof MeridianRequestError && error.code === 'CONDITION_FAILED';
}

function unlessRefusal(error: unknown): undefined {
  if (isRefusal(error)) return undefined;
  throw error;
}

function mayBeApplied(error: unknown): boolean {
  if (error instanceof MeridianRequestError) return error.status >= 500 && error.retry === 'check';
  return !(error instanceof MeridianUnreachableError) || error.wasSent;
}
