import type { State } from './model.ts';

/**
 * The configurations that the search has visited. The frontier and the state identify a configuration: all other
 * unplaced operations were called later, so the frontier determines which completed operations are placed.
 */
export class SeenConfigurations {
  /** Sets of open operations. None contains another one of the same configuration. */
  readonly #usedOpen = new Map<string, bigint[]>();
  readonly #states = new Map<State, number>();

  /**
   * Adds a configuration. Returns false if it was visited with the same open operations or a subset of them (rule 3).
   */
  add(frontier: readonly number[], state: State, usedOpen: bigint): boolean {
    const key = `${this.#numberOf(state)}:${frontier.join()}`;
    const seen = this.#usedOpen.get(key);
    if (!seen) {
      this.#usedOpen.set(key, [usedOpen]);
      return true;
    }
    if (seen.some((used) => (used & usedOpen) === used)) return false;
    this.#usedOpen.set(key, [...seen.filter((used) => (used & usedOpen) !== usedOpen), usedOpen]);
    return true;
  }

  /** Numbers the states, because their texts may be long. */
  #numberOf(state: State): number {
    const known = this.#states.get(state);
    if (known !== undefined) return known;
    this.#states.set(state, this.#states.size);
    return this.#states.size - 1;
  }
}
