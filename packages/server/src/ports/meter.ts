/** Measures operations as they end. Must be cheap, because every request calls it. */
export interface Meter {
  /**
   * Records `count` operations that took `tookMs` each. `kind` is, for example, get, put, list or transaction. `level`
   * is the consistency level, and `outcome` is `ok` or an error code.
   */
  recordOperation(kind: string, level: string, outcome: string, tookMs: number, count: number): void;
}
