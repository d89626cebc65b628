/** Measures operations as they end. Must be cheap, because every request calls it. */
export interface Meter {
  /**
   * `kind`: such as get, put, list or transaction; `outcome`: ok, or an error code; `count`: the number of operations with this outcome.
   */
  operation(kind: string, level: string, outcome: string, tookMs: number, count: number): void;
}
