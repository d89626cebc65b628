import type { RegionName } from '@meridian/core/base/ids';

/** A region counts as a user of a key for this long after its last request. */
export const USED_MS = 5_000;
/** Nodes hear of each other's requests once a second, so their views of how long a key stays shared differ by less than this. */
const DISAGREEMENT_MS_MAX = 2_000;

/**
 * Which regions use a hot key, as far as this node knows. A key that several use is *shared*, and meets at the node that is nearest to
 * all. Times are those of this node's monotonic clock.
 */
export class KeyUsers {
  #latest: RegionName | undefined;
  #usedAtMs = Number.NEGATIVE_INFINITY;
  #sharedUntilMs = Number.NEGATIVE_INFINITY;

  onUse(region: RegionName, nowMs: number): void {
    if (region !== this.#latest) this.shareUntil(this.#usedAtMs + USED_MS);
    this.#latest = region;
    this.#usedAtMs = nowMs;
  }

  /**
   * Notes that a node of `region` uses the key, and takes it to be shared for `sharedMs` more. Returns whether that node must be
   * corrected, because it has not heard of another user.
   */
  onUsedNotice(region: RegionName, sharedMs: number, nowMs: number): boolean {
    this.onUse(region, nowMs);
    if (this.sharedMs(nowMs) > sharedMs + DISAGREEMENT_MS_MAX) return true;
    // A region that has taken the key home sends no further requests, so nobody may go on waiting for them.
    if (sharedMs === 0) this.#sharedUntilMs = nowMs;
    else this.shareUntil(nowMs + sharedMs);
    return false;
  }

  shareUntil(atMs: number): void {
    this.#sharedUntilMs = Math.max(this.#sharedUntilMs, atMs);
  }

  /** For how long the key stays shared if nothing more happens. */
  sharedMs(nowMs: number): number {
    return Math.max(0, this.#sharedUntilMs - nowMs);
  }

  /** The one region that uses the key, or `undefined` if none or several do. */
  soleRegion(nowMs: number): RegionName | undefined {
    return nowMs >= this.#sharedUntilMs && nowMs - this.#usedAtMs < USED_MS ? this.#latest : undefined;
  }
}
