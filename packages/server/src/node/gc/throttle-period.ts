/** So many short-lived keys pass freely at each node. They add only seconds to the work of removal. */
const FREE_KEYS = 10_000;
/** After this time all new keys count, because clients may delete them at another node, or shorten their TTL. */
const LASTING_MS = 300_000;

/** What an operation does to the work of removal: the TTL of the key that it may create, in milliseconds, or a delete, or nothing. */
export type KeyEffect = number | 'delete' | undefined;

/**
 * The time during which removal is behind in one namespace. It tells the writers who keep it behind from those who only meet a mass expiry.
 * Slowing these would not end the backlog any sooner.
 */
export class ThrottlePeriod {
  readonly #sinceMs: number;
  #freeKeys = FREE_KEYS;
  #deletes = 0;

  /** `sinceMs` is when removal has last had a pause. */
  constructor(sinceMs: number) {
    this.#sinceMs = sinceMs;
  }

  /** Notes an operation. A new key is limited if its TTL is shorter than this period so far, or if it takes the place of a deleted one. */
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
