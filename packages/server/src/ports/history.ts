export interface HistorySource {
  read(): NodeHistory;
}

/** A node's recent metrics and events, for operators. It names no keys and no clients. */
export interface NodeHistory {
  /** The current time on the node's clock. All other times in the history come from the same clock. */
  readonly nowMs: number;
  /** Oldest first. */
  readonly periods: readonly HistoryPeriod[];
  /** Newest first. */
  readonly events: readonly HistoryEvent[];
}

/** The metrics of one period of about ten seconds. */
export interface HistoryPeriod {
  readonly endMs: number;
  readonly lengthMs: number;
  /** The number of operations on keys that finished in the period, whether they succeeded or failed. */
  readonly operations: number;
  /** The number of operations that ended with a status of 500 or above. */
  readonly failed: number;
  /** Requests rejected by a limit. They are not counted in `operations`. */
  readonly refused: number;
  /** The mean latency, or `null` if there were no operations. */
  readonly meanMs: number | null;
  /**
   * The 99th percentile of latency, rounded up to the bound of a histogram bucket. The highest bound also stands for
   * all longer times.
   */
  readonly p99Ms: number | null;
  /** The highest replication lag to each region. A region is left out if its lag is unknown. */
  readonly lagMs: Readonly<Record<string, number>>;
}

export interface HistoryEvent {
  readonly atMs: number;
  readonly kind: 'problem' | 'recovery' | 'change';
  /** A human-readable sentence. */
  readonly text: string;
}
