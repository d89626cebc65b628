import { adviceFor, MeridianRequestError, MeridianUnreachableError } from '@meridian/client/api/errors';
import { backoffMs } from '@meridian/core/base/backoff';

/** A request is abandoned after this many attempts without progress. */
const ATTEMPTS_MAX = 6;
const FIRST_PAUSE_MS = 200;
const PAUSE_MS_MAX = 5_000;
/** If no row passes a rate limit for this long, other clients are exhausting the limit, and waiting will not help. */
const RATE_LIMITED_MS_MAX = 10 * 60_000;
/** The delay after a rate limit response that specifies no wait time, such as one from a proxy. */
const RATE_LIMITED_PAUSE_MS = 1_000;

/** Resolves after this many milliseconds. The caller supplies it, so that a test can run on simulated time. */
export type Pause = (ms: number) => Promise<void>;

/**
 * Decides when one request of a bulk write (an import or a restore) is retried.
 * The backoff doubles up to a maximum, and is reset whenever some of the request's rows are written. A rate
 * limit rejection does not count as an attempt, and the node specifies how long to wait.
 */
export class RetryPolicy {
  #attempts = 0;
  #rowsLeft = Number.POSITIVE_INFINITY;
  #rateLimitedMs = 0;
  #rowsWritten = 0;
  readonly #attemptsMax: number;

  constructor(attemptsMax = ATTEMPTS_MAX) {
    this.#attemptsMax = attemptsMax;
  }

  /**
   * Returns the delay before the next attempt in milliseconds, or `undefined` to give up. `error` is the request's failure, or
   * `undefined` if only some of its rows failed. `rowsLeft` counts the request's rows that remain to be written.
   * `rowsWritten` counts the rows that the whole import has written, because all its requests share one rate limit.
   */
  nextDelayMs(error: unknown, rowsLeft = 1, rowsWritten = 0): number | undefined {
    if (rowsLeft < this.#rowsLeft) this.#attempts = 0;
    this.#rowsLeft = rowsLeft;
    if (isRateLimited(error)) return this.#rateLimitDelayMs(error, rowsWritten);
    this.#attempts += 1;
    if (this.#attempts === this.#attemptsMax) return undefined;
    return backoffMs(this.#attempts - 1, FIRST_PAUSE_MS, PAUSE_MS_MAX);
  }

  #rateLimitDelayMs({ figures: details }: MeridianRequestError, rowsWritten: number): number | undefined {
    if (rowsWritten > this.#rowsWritten) this.#rateLimitedMs = 0;
    this.#rowsWritten = rowsWritten;
    if (this.#rateLimitedMs >= RATE_LIMITED_MS_MAX) return undefined;
    const { retryAfterSeconds } = details;
    const pauseMs = typeof retryAfterSeconds === 'number' ? retryAfterSeconds * 1_000 : RATE_LIMITED_PAUSE_MS;
    this.#rateLimitedMs += pauseMs;
    return pauseMs;
  }
}

/**
 * Retries an idempotent request while its failures are transient.
 * @throws the last error
 */
export async function withRetries<Result>(
  request: () => Promise<Result>,
  pause: Pause,
  attemptsMax?: number,
): Promise<Result> {
  const retryPolicy = new RetryPolicy(attemptsMax);
  for (;;) {
    try {
      return await request();
    } catch (error) {
      const pauseMs = isTemporary(error) && !needsOperatorAction(error) ? retryPolicy.nextDelayMs(error) : undefined;
      if (pauseMs === undefined) throw error;
      await pause(pauseMs);
    }
  }
}

/** Such a request will succeed only after operator action, so waiting does not help. */
function needsOperatorAction(error: unknown): boolean {
  return error instanceof MeridianRequestError && error.code === 'UPGRADE_NOT_READY';
}

export function isRateLimited(error: unknown): error is MeridianRequestError {
  return error instanceof MeridianRequestError && error.status === 429;
}

export function isTemporary(error: unknown): boolean {
  if (error instanceof MeridianUnreachableError) return true;
  return error instanceof MeridianRequestError && isWorthRetrying(error.status, error.code);
}

export function isWorthRetrying(status: number, code: string): boolean {
  const advice = adviceFor(status, code);
  return advice === 'retry' || advice === 'later' || code === 'OUTCOME_UNKNOWN';
}
