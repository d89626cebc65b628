/** What one seed has done, and how it failed. */
export interface RunResult {
  readonly seed: number;
  /** Its workloads, faults and settings. */
  readonly plan: string;
  readonly hash: string;
  readonly events: number;
  readonly messages: number;
  readonly virtualMs: number;
  /** The sums of what the workloads have counted. */
  readonly counts: Readonly<Record<string, number>>;
  readonly failure:
    | { readonly invariant: number; readonly message: string; readonly story: readonly string[] }
    | undefined;
}
