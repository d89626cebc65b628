/** The number of short-lived keys per node that are exempt from throttling. They add only seconds of garbage collection work. */
const FREE_KEYS = 10_000;
/** After this time all new keys are throttled, because clients may delete them through another node, or shorten their TTL. */
const LASTING_MS = 300_000;

/**
 * How an operation affects the garbage collection workload: the TTL in milliseconds of the key that it
 * may create, a delete, or no effect.
 */
export type KeyEffect = number | 'delete' | undefined;

/**
 * A period during which garbage collection is behind in one namespace. Distinguishes writers that add to the backlog from writers
 * that merely coincide with a mass expiry. Throttling the latter would not clear the backlog any sooner.
 */
export class ThrottlePeriod {
  readonly #sinceMs: number;
  #freeKeys = FREE_KEYS;
  #deletes = 0;

  /** `sinceMs` is the time of garbage collection's last pause. */
  constructor(sinceMs: number) {
    this.#sinceMs = sinceMs;
  }

  /**
   * Records an operation, and returns whether to throttle it. A new key is throttled if its TTL is
   * shorter than this period so far, or if it replaces a deleted key.
   */
  limits(effect: KeyEffect, nowMs: number): boolean {
    if (effect === 'delete') this.#deletes += 1;
    if (typeof effect !== 'number') return false;
    if (Math.min(effect, LASTING_MS) > nowMs - this.#sinceMs) {
      if (this.#deletes === 0) return false;
      this.#deletes -= 1;
    }
    return this.#freeKeys-- <= 0;
  }
}
