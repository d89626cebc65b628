/** What one seed has done, and how it failed. */
export interface RunResult {
  readonly seed: number;
  readonly hash: string;
  readonly events: number;
  readonly messages: number;
  readonly acknowledged: number;
  readonly reads: number;
  /** Records that stores have removed. */
  readonly removed: number;
  /** Changes of the layout. */
  readonly changes: number | undefined;
  readonly virtualMs: number;
  readonly failure:
    | { readonly invariant: number; readonly message: string; readonly story: readonly string[] }
    | undefined;
}
