/** Keys in ascending order. */
export interface SortedKeyList {
  readonly count: number;
  keyAt(place: number): Uint8Array;
  isBelow(place: number, key: Buffer): boolean;
}

const UNKNOWN = 0;
/** The heads of keys that sort before and after all keys with the prefix. All other heads are between these two. */
const [BEFORE, AFTER] = [1, 2 ** 30 + 2];

/**
 * A binary search that rarely reads the keys. They are scattered in memory, so each step would miss the CPU caches.
 * Most keys of a list share a prefix. The 30 bits after that prefix are a key's *head*, and all heads
 * are stored in one small array. A lower head means a lower key, so keys are compared only if their
 * heads are equal. A head is computed when a search first visits its key.
 */
export class KeySearch {
  readonly #keys: SortedKeyList;
  readonly #heads: Int32Array;
  readonly #prefix: readonly number[];

  /** The list must not be empty. */
  constructor(keys: SortedKeyList) {
    this.#keys = keys;
    this.#heads = new Int32Array(keys.count);
    // Both ends of the list are ignored, because they often hold keys of other kinds.
    const margin = Math.min(1 + (keys.count >>> 3), (keys.count - 1) >>> 1);
    const [low, high] = [keys.keyAt(margin), keys.keyAt(keys.count - 1 - margin)];
    let shared = 0;
    while (shared < low.length && low[shared] === high[shared]) shared++;
    this.#prefix = [...low.subarray(0, shared)];
  }

  /** The index of the first key that is not below `key`, or the count of keys if there is none. */
  placeFrom(key: Buffer): number {
    const heads = this.#heads;
    const wanted = this.#headOf(key);
    let low = 0;
    for (let high = heads.length; low < high; ) {
      const middle = (low + high) >>> 1;
      if (heads[middle] === UNKNOWN) heads[middle] = this.#headOf(this.#keys.keyAt(middle));
      const head = heads[middle] as number;
      if (head === wanted ? this.#keys.isBelow(middle, key) : head < wanted) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #headOf(key: Uint8Array): number {
    const prefix = this.#prefix;
    for (let at = 0; at < prefix.length; at++) {
      if (at === key.length) return BEFORE;
      if (key[at] !== prefix[at]) return (key[at] as number) < (prefix[at] as number) ? BEFORE : AFTER;
    }
    let bits = 0;
    for (let at = prefix.length; at < prefix.length + 4; at++)
      bits = (bits << 8) | (at < key.length ? (key[at] as number) : 0);
    return BEFORE + 1 + (bits >>> 2);
  }
}
