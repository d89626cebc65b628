/** From which sizes on the core remembers what it has computed. They change how long a result takes, and never the result. */
export interface MemoLimits {
  /** Most objects are read more often than they are changed, so all but the smallest are remembered as they were written out. */
  readonly objectsFromBytes: number;
  /** Parsing a collection takes a hundred times as long as comparing its bytes, so large ones are indexed and remembered. */
  readonly collectionsFromBytes: number;
  /** Each key of a transaction's attempt stores the names of all its keys, so coding them each time would take quadratic time. */
  readonly attemptsFromKeys: number;
  /** The share of its memory that each `Memo` uses. */
  readonly memoryShare: number;
}

export const MEMO_LIMITS: MemoLimits = {
  objectsFromBytes: 512,
  collectionsFromBytes: 4 * 1024,
  attemptsFromKeys: 8,
  memoryShare: 1,
};

/** The limits in force. Like the memos, they belong to the process and not to a node. */
export let memoLimits: MemoLimits = { ...MEMO_LIMITS };

/** For the simulator, whose values are small. Each `Memo` forgets what it holds. */
export function setMemoLimits(limits: MemoLimits): void {
  memoLimits = { ...limits };
}
