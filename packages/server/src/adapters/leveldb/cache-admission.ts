const ADMITTED_ONE_IN = 16;

/**
 * Decides whether a full cache admits an item after a miss. Frequently read items are still admitted
 * soon. Items that are read only once would just evict them and lengthen garbage collection pauses,
 * because the collector has to copy everything that a cache retains.
 */
export class CacheAdmission {
  #misses = 0;

  admits(): boolean {
    this.#misses = (this.#misses + 1) % ADMITTED_ONE_IN;
    return this.#misses === 0;
  }
}
