/** The size thresholds from which the core memoizes its results. They affect only performance, never the result. */
export interface MemoLimits {
  /** The size from which a JSON object's serialized form is cached. Most objects are read more often than changed. */
  readonly objectsFromBytes: number;
  /**
   * The size from which a collection (a Redis hash or set) is indexed and cached. Parsing it takes a hundred times as
   * long as comparing its bytes with a cached copy.
   */
  readonly collectionsFromBytes: number;
  /**
   * The number of keys from which the encoding of a transaction attempt is cached. In a transaction on 100 keys, each
   * of the 100 rows lists all 100 keys, so encoding or decoding that list for each row would take quadratic time.
   */
  readonly attemptsFromKeys: number;
  /** The fraction of its memory budget that each `Memo` (a cache of such results) uses. */
  readonly memoryShare: number;
}

export const DEFAULT_MEMO_LIMITS: MemoLimits = {
  objectsFromBytes: 512,
  collectionsFromBytes: 4 * 1024,
  attemptsFromKeys: 8,
  memoryShare: 1,
};

/** The current limits. Like the memos, they are per process, not per node. */
export let memoLimits: MemoLimits = { ...DEFAULT_MEMO_LIMITS };

/** Lets the simulator lower the limits, so that its small values exercise the caches too. Clears each `Memo`. */
export function setMemoLimits(limits: MemoLimits): void {
  memoLimits = { ...limits };
}
