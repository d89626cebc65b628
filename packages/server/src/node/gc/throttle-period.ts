/** The number of short-lived keys per node that are exempt from throttling. They add only seconds of garbage collection work. */
const FREE_KEYS = 10_000;
/**
 * Once garbage collection has been behind for this long, even keys with a long TTL or none are throttled. Clients may
 * be deleting them through another node, or shortening their TTL.
 */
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
  /** The number of deletes in this period that no new key has been matched with yet. */
  #deletes = 0;

  /** `sinceMs` is the time of garbage collection's last pause. */
  constructor(sinceMs: number) {
    this.#sinceMs = sinceMs;
  }

  /**
   * Records an operation, and returns whether to throttle it. A new key is throttled if its TTL is
   * shorter than this period so far, or if it follows a delete: each delete makes one new key count as short-lived.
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
