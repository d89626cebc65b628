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

/** How long keys are used after they could last be loaded. */
export const KEYS_KEPT_MS = 24 * 3_600_000;
/** How long a request waits for keys. Loading continues without it. */
const WAIT_MS = 2_000;
/** The time between attempts while loading fails, and also between those for tokens that no key fits, which anybody can send. */
const PAUSE_MS = 10_000;

/** The issuer's keys cannot be loaded, so it may have a key that fits. */
export class KeysUnavailableError extends Error {
  override readonly name = 'NoKeys';
}

/**
 * The public keys of an issuer, loaded again and again, so that requests hardly ever wait for them. If they cannot be loaded, the
 * known ones stay in use for `KEYS_KEPT_MS`.
 */
export class IssuerKeys {
  readonly #options: IssuerKeysOptions;
  readonly #onChange: () => void;
  #find: FindKey | undefined;
  #text = '';
  #loadedAtMs = 0;
  #renewedAtMs = Number.NEGATIVE_INFINITY;
  #loading: Promise<void> | undefined;
  #problem: string | undefined;
  #cancelTimer: CancelTimer = () => {};
  readonly #stopping = new AbortController();

  /** Begins to load the keys, and calls `onChange` each time that they are others than before. */
  constructor(options: IssuerKeysOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
    void this.#load();
  }

  /** Whether the keys could not be loaded the last time. */
  get hasFailed(): boolean {
    return this.#problem !== undefined;
  }

  reload(): void {
    void this.#load();
  }

  stop(): void {
    this.#stopping.abort();
    this.#cancelTimer();
  }

  /** The known key for a token. @throws NoKeys, and what `createLocalJWKSet` throws */
  readonly find = async (header: CompactJWSHeaderParameters, token: FlattenedJWSInput) => {
    if (!this.#find) throw new KeysUnavailableError();
    return this.#find(header, token);
  };

  /**
   * Loads the keys because no known one fits a token: the issuer may have a new key, even under the name of an old one. Returns
   * `false` if that was done a moment ago.
   * @throws NoKeys
   */
  async renew(): Promise<boolean> {
    const nowMs = this.#options.clock.monotonicMs();
    const isLoading = this.#loading !== undefined;
    const isDue = isLoading || nowMs - this.#renewedAtMs >= PAUSE_MS;
    if (!isLoading && isDue) this.#renewedAtMs = nowMs;
    if (isDue) await this.#loadWithin(WAIT_MS);
    if (this.#loading !== undefined || this.#problem !== undefined) throw new KeysUnavailableError();
    return isDue;
  }

  async #loadWithin(waitMs: number): Promise<void> {
    let cancel: CancelTimer = () => {};
    const late = new Promise<void>((resolve) => {
      cancel = this.#options.clock.timer(waitMs, resolve);
    });
    await Promise.race([this.#load(), late]);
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
      this.#use(await load(this.#stopping.signal));
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      nextMs = Math.min(refreshMs, PAUSE_MS);
      this.#fail((error as Error).message);
    }
    if (!this.#stopping.signal.aborted) this.#cancelTimer = clock.timer(nextMs, () => void this.#load());
  }

  #use(text: string): void {
    const { issuer, log, clock } = this.#options;
    if (text !== this.#text) {
      this.#find = createLocalJWKSet(parse(text));
      this.#text = text;
      this.#onChange();
    }
    this.#loadedAtMs = clock.monotonicMs();
    if (this.#problem !== undefined)
      log.info({ event: 'jwt.keys_recovered', issuer }, 'the signing keys of a JWT issuer can be loaded again');
    this.#problem = undefined;
  }

  /** Logs each reason once, although it tries again and again. */
  #fail(reason: string): void {
    const { issuer, log, clock } = this.#options;
    if (reason !== this.#problem) {
      const keptForHours = Math.round((this.#loadedAtMs + KEYS_KEPT_MS - clock.monotonicMs()) / 3_600_000);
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
    this.#problem = reason;
    if (!this.#find || clock.monotonicMs() - this.#loadedAtMs < KEYS_KEPT_MS) return;
    this.#find = undefined;
    this.#text = '';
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
    throw new Error('it is no JSON');
  }
}
