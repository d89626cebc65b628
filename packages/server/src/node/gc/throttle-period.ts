/** The number of short-lived keys per node that are exempt from throttling. They add only seconds of garbage collection work. */
const EXEMPT_KEYS = 10_000;
/**
 * Once garbage collection has been behind for this long, even keys with a long TTL or none are throttled. Clients may
 * be deleting them through another node, or shortening their TTL.
 */
const THROTTLE_ALL_AFTER_MS = 300_000;

/**
 * How an operation affects the garbage collection workload: the TTL in milliseconds of the key that it
 * may create, a delete, or no effect.
 */
export type KeyEffect = number | 'delete' | undefined;

/**
 * A period during which garbage collection is behind in one namespace. `WriteThrottle` asks it which writes to slow
 * down. Writers of short-lived keys add to the backlog, so they are throttled. Writers of long-lived keys may merely
 * coincide with a mass expiry, and throttling them would not clear the backlog any sooner.
 */
export class ThrottlePeriod {
  readonly #sinceMs: number;
  #exemptKeysLeft = EXEMPT_KEYS;
  /** The number of deletes in this period that no new key has been matched with yet. */
  #unmatchedDeletes = 0;

  /** `sinceMs` is the time of garbage collection's last pause. */
  constructor(sinceMs: number) {
    this.#sinceMs = sinceMs;
  }

  /**
   * Records an operation, and returns whether to throttle it. Only new keys that are *short-lived* are throttled: their
   * TTL is at most the length of this period so far.
   * Example: after 60 s of backlog, a key with a TTL of 30 s counts as short-lived, and one with an hour does not. But
   * each delete makes one later key count as short-lived whatever its TTL, because clients are replacing their keys.
   */
  recordAndShouldThrottle(effect: KeyEffect, nowMs: number): boolean {
    if (effect === 'delete') this.#unmatchedDeletes += 1;
    if (typeof effect !== 'number') return false;
    if (Math.min(effect, THROTTLE_ALL_AFTER_MS) > nowMs - this.#sinceMs) {
      if (this.#unmatchedDeletes === 0) return false;
      this.#unmatchedDeletes -= 1;
    }
    return this.#exemptKeysLeft-- <= 0;
  }
}
