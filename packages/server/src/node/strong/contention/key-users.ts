import type { RegionName } from '@meridian/core/base/ids';

/** A region counts as a user of a key for this long after its last request. */
export const REGION_USE_TTL_MS = 5_000;
/** Nodes notify each other of their requests once per second, so their views of how long a key stays shared differ by less than this. */
const DISAGREEMENT_MS_MAX = 2_000;

/**
 * Tracks which regions use a hot key, as far as this node knows. A key that several regions use is *shared*, and its
 * writes are routed to the node that is nearest to all replicas, instead of a node in the only region that uses it.
 * Times are from this node's monotonic clock.
 */
export class KeyUsers {
  /** The region that used the key last. */
  #latest: RegionName | undefined;
  #usedAtMs = Number.NEGATIVE_INFINITY;
  #sharedUntilMs = Number.NEGATIVE_INFINITY;

  onUse(region: RegionName, nowMs: number): void {
    if (region !== this.#latest) this.shareUntil(this.#usedAtMs + REGION_USE_TTL_MS);
    this.#latest = region;
    this.#usedAtMs = nowMs;
  }

  /**
   * Records that a node in `region` uses the key, and considers it shared for another `sharedMs`. Returns
   * whether that node must be corrected, because it does not know that another region uses the key too.
   */
  onUsedNotice(region: RegionName, sharedMs: number, nowMs: number): boolean {
    this.onUse(region, nowMs);
    if (this.remainingSharedMs(nowMs) > sharedMs + DISAGREEMENT_MS_MAX) return true;
    // With 0, the sender no longer considers the key shared, and now runs the key's writes in its own region. Stop
    // considering it shared here too, because no further requests will come from that region.
    if (sharedMs === 0) this.#sharedUntilMs = nowMs;
    else this.shareUntil(nowMs + sharedMs);
    return false;
  }

  shareUntil(atMs: number): void {
    this.#sharedUntilMs = Math.max(this.#sharedUntilMs, atMs);
  }

  /** How long the key stays shared if there are no further requests. */
  remainingSharedMs(nowMs: number): number {
    return Math.max(0, this.#sharedUntilMs - nowMs);
  }

  /** The only region that uses the key, or `undefined` if none or several do. */
  soleRegion(nowMs: number): RegionName | undefined {
    return nowMs >= this.#sharedUntilMs && nowMs - this.#usedAtMs < REGION_USE_TTL_MS ? this.#latest : undefined;
  }
}
