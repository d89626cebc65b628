// A fast binary search over sorted keys, used for lookups in SSTables.

/** Keys in ascending order. */
export interface SortedKeyList {
  readonly count: number;
  keyAt(index: number): Uint8Array;
  isBelow(index: number, key: Buffer): boolean;
}

// A key's *head* is a number made from the 30 bits that follow the list's common prefix. Three values are special.

/** The head has not been computed yet. */
const UNKNOWN = 0;
/** The key lacks the prefix, and sorts before or after all keys that have it. All other heads are between these two. */
const [BEFORE, AFTER] = [1, 2 ** 30 + 2];

/**
 * A binary search that rarely reads the keys. They are scattered in memory, so each step would miss the CPU caches.
 * Instead it compares their heads, which are stored in one small array. With the prefix `user/`, the head of
 * `user/alice` comes from `alic`. A lower head means a lower key, so keys are compared only if their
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
    // The prefix ignores both ends of the list, which often hold unrelated keys, such as metadata before the records.
    const margin = Math.min(1 + (keys.count >>> 3), (keys.count - 1) >>> 1);
    const [low, high] = [keys.keyAt(margin), keys.keyAt(keys.count - 1 - margin)];
    let prefixLength = 0;
    while (prefixLength < low.length && low[prefixLength] === high[prefixLength]) prefixLength++;
    this.#prefix = [...low.subarray(0, prefixLength)];
  }

  /** The index of the first key that is not below `key`, or the count of keys if there is none. */
  lowerBound(key: Buffer): number {
    const heads = this.#heads;
    const wantedHead = this.#headOf(key);
    let low = 0;
    for (let high = heads.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (heads[middle] === UNKNOWN) heads[middle] = this.#headOf(this.#keys.keyAt(middle));
      const head = heads[middle] as number;
      if (head === wantedHead ? this.#keys.isBelow(middle, key) : head < wantedHead) low = middle + 1;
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
