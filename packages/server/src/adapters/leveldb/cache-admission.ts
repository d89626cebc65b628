const ADMITTED_ONE_IN = 16;

/**
 * Decides whether a full cache takes something that it has missed. What is read often still gets in soon. What is read once would only
 * push that out, and lengthen the pauses of the garbage collector, which has to copy all that a cache holds on to.
 */
export class CacheAdmission {
  #misses = 0;

  admits(): boolean {
    this.#misses = (this.#misses + 1) % ADMITTED_ONE_IN;
    return this.#misses === 0;
  }
}
