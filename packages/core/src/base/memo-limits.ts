/** The size thresholds from which the core memoizes its results. They affect only performance, never the result. */
export interface MemoLimits {
  /** Most objects are read more often than they are changed, so the serialized form of all but the smallest is cached. */
  readonly objectsFromBytes: number;
  /** Parsing a collection takes a hundred times as long as comparing its bytes, so large collections are indexed and cached. */
  readonly collectionsFromBytes: number;
  /**
   * Each key of a transaction attempt stores the names of all the attempt's keys, so encoding or
   * decoding them each time would take quadratic time.
   */
  readonly attemptsFromKeys: number;
  /** The fraction of its memory budget that each `Memo` uses. */
  readonly memoryShare: number;
}

export const MEMO_LIMITS: MemoLimits = {
  objectsFromBytes: 512,
  collectionsFromBytes: 4 * 1024,
  attemptsFromKeys: 8,
  memoryShare: 1,
};

/** The current limits. Like the memos, they are per process, not per node. */
export let memoLimits: MemoLimits = { ...MEMO_LIMITS };

/** For the simulator, whose values are small. Changing the limits clears each `Memo`. */
export function setMemoLimits(limits: MemoLimits): void {
  memoLimits = { ...limits };
}
