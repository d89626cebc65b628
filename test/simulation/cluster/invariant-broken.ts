/** Numbers of invariants are those of docs/internals/testing.md. */
export class InvariantBroken extends Error {
  override readonly name = 'InvariantBroken';
  readonly invariant: number;
  /** What has led to it, such as the history of a key. */
  readonly story: readonly string[];

  constructor(invariant: number, detail: string, story: readonly string[] = []) {
    super(`invariant ${invariant}: ${detail}`);
    this.invariant = invariant;
    this.story = story;
  }
}
