import { type CompactJWSHeaderParameters, createLocalJWKSet, type FlattenedJWSInput } from 'jose';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';

type FindKey = ReturnType<typeof createLocalJWKSet>;

export interface IssuerKeysOptions {
  readonly issuer: string;
  /** @throws Error, whose message is logged */
  readonly load: (signal: AbortSignal) => Promise<string>;
  /** How old the keys may get before they are loaded again. */
  readonly refreshMs: number;
  readonly clock: Clock;
  readonly log: Log;
}

/** How long keys stay in use after the last successful load. */
export const STALE_KEYS_LIFETIME_MS = 24 * 3_600_000;
/** How long a request waits for keys. Loading continues after the request gives up. */
const WAIT_MS = 2_000;
/**
 * The interval between attempts while loading fails. Also the minimum interval between reloads for
 * tokens that match no key, since anybody can send such tokens.
 */
const RETRY_INTERVAL_MS = 10_000;

/** Thrown when the issuer's keys cannot be loaded, so the issuer may still have a key that matches the token. */
export class KeysUnavailableError extends Error {
  override readonly name = 'KeysUnavailableError';
}

/**
 * A JWT issuer's public keys, reloaded periodically so that requests rarely wait for them. If loading
 * fails, the cached keys stay in use for `STALE_KEYS_LIFETIME_MS`.
 */
export class IssuerKeys {
  readonly #options: IssuerKeysOptions;
  readonly #onChange: () => void;
  #find: FindKey | undefined;
  #keySetJson = '';
  #loadedAtMs = 0;
  #lastUnmatchedReloadAtMs = Number.NEGATIVE_INFINITY;
  #loading: Promise<void> | undefined;
  #lastLoadError: string | undefined;
  #cancelTimer: CancelTimer = () => {};
  readonly #stopping = new AbortController();

  /** Starts loading the keys, and calls `onChange` whenever they change. */
  constructor(options: IssuerKeysOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
    void this.#load();
  }

  /** Whether the last attempt to load the keys failed. */
  get hasLastLoadFailed(): boolean {
    return this.#lastLoadError !== undefined;
  }

  reload(): void {
    void this.#load();
  }

  stop(): void {
    this.#stopping.abort();
    this.#cancelTimer();
  }

  /**
   * Finds the cached key for a token.
   * @throws KeysUnavailableError, and the errors of `createLocalJWKSet`
   */
  readonly find = async (header: CompactJWSHeaderParameters, token: FlattenedJWSInput) => {
    if (!this.#find) throw new KeysUnavailableError();
    return this.#find(header, token);
  };

  /**
   * Reloads the keys because no cached key matches a token: the issuer may have a new key, even under an
   * old key's id. Returns `false` if such a reload happened very recently.
   * @throws KeysUnavailableError
   */
  async reloadForUnmatchedToken(): Promise<boolean> {
    const nowMs = this.#options.clock.monotonicMs();
    const isLoading = this.#loading !== undefined;
    const isDue = isLoading || nowMs - this.#lastUnmatchedReloadAtMs >= RETRY_INTERVAL_MS;
    if (!isLoading && isDue) this.#lastUnmatchedReloadAtMs = nowMs;
    if (isDue) await this.#loadWithin(WAIT_MS);
    if (this.#loading !== undefined || this.#lastLoadError !== undefined) throw new KeysUnavailableError();
    return isDue;
  }

  async #loadWithin(waitMs: number): Promise<void> {
    let cancel: CancelTimer = () => {};
    const timeout = new Promise<void>((resolve) => {
      cancel = this.#options.clock.timer(waitMs, resolve);
    });
    await Promise.race([this.#load(), timeout]);
    cancel();
  }

  #load(): Promise<void> {
    this.#loading ??= this.#loadOnce().finally(() => {
      this.#loading = undefined;
    });
    return this.#loading;
  }

  async #loadOnce(): Promise<void> {
    const { load, refreshMs, clock } = this.#options;
    this.#cancelTimer();
    let nextMs = refreshMs;
    try {
      this.#installKeys(await load(this.#stopping.signal));
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      nextMs = Math.min(refreshMs, RETRY_INTERVAL_MS);
      this.#onLoadFailure((error as Error).message);
    }
    if (!this.#stopping.signal.aborted) this.#cancelTimer = clock.timer(nextMs, () => void this.#load());
  }

  #installKeys(text: string): void {
    const { issuer, log, clock } = this.#options;
    if (text !== this.#keySetJson) {
      this.#find = createLocalJWKSet(parse(text));
      this.#keySetJson = text;
      this.#onChange();
    }
    this.#loadedAtMs = clock.monotonicMs();
    if (this.#lastLoadError !== undefined)
      log.info({ event: 'jwt.keys_recovered', issuer }, 'the signing keys of a JWT issuer can be loaded again');
    this.#lastLoadError = undefined;
  }

  /** Logs each failure reason only once, although loading is retried repeatedly. */
  #onLoadFailure(reason: string): void {
    const { issuer, log, clock } = this.#options;
    if (reason !== this.#lastLoadError) {
      const keptForHours = Math.round((this.#loadedAtMs + STALE_KEYS_LIFETIME_MS - clock.monotonicMs()) / 3_600_000);
      if (this.#find)
        log.warn(
          { event: 'jwt.keys_stale', issuer, reason, keptForHours },
          'cannot refresh the signing keys of a JWT issuer; using the cached keys until they expire',
        );
      else
        log.warn(
          { event: 'jwt.keys_unavailable', issuer, reason },
          'cannot load the signing keys of a JWT issuer; its tokens are rejected until loading succeeds',
        );
    }
    this.#lastLoadError = reason;
    if (!this.#find || clock.monotonicMs() - this.#loadedAtMs < STALE_KEYS_LIFETIME_MS) return;
    this.#find = undefined;
    this.#keySetJson = '';
    this.#onChange();
    log.error(
      { event: 'jwt.keys_expired', issuer, reason },
      'the cached signing keys of a JWT issuer have expired and cannot be refreshed; its tokens are rejected',
    );
  }
}

function parse(text: string): Parameters<typeof createLocalJWKSet>[0] {
  try {
    return JSON.parse(text);
  } catch {
    throw new Error("the JWT issuer's key set is not valid JSON; check its URL or file in the cluster file");
  }
}
