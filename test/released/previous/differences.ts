/** An intended change in behaviour that makes tests of the previous release fail. */
export interface Difference {
  /** What changed, and why programs and operators are not harmed. */
  readonly reason: string;
  /** An old test that fails without the edits. The name is a regular expression. */
  readonly failingTest: readonly [file: string, name: string];
  /** Replacements in the old files. Skipping their tests instead would hide other differences. */
  readonly edits: readonly (readonly [file: string, before: string, after: string])[];
}

/** Differences from `NEWEST`. Empty the list when that changes. */
export const DIFFERENCES: readonly Difference[] = [];
