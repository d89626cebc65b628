/** Measures operations as they end. Must be cheap, because every request calls it. */
export interface Meter {
  /** `kind`: such as get, put, list or transaction; `outcome`: ok, or the code of an error; `count`: how many ended so. */
  operation(kind: string, level: string, outcome: string, tookMs: number, count: number): void;
}
