/**
 * Detects an unresponsive node: a request to it is overdue, it has sent nothing else since, and another node responds.
 * Watches would need many seconds to detect this themselves, because their node may simply have no events.
 */
export class Liveness {
  readonly #listeners = new Set<() => void>();
  #signs = 0;
  #isSuspected = false;

  get isWatched(): boolean {
    return this.#listeners.size > 0;
  }

  /** How many times the node has responded. */
  get signs(): number {
    return this.#signs;
  }

  onHeard(): void {
    this.#signs += 1;
    this.#isSuspected = false;
  }

  /** @param signs the value of `signs` when the overdue request was sent */
  onOverdue(signs: number): void {
    if (this.#signs === signs) this.#isSuspected = true;
  }

  onOtherNodeHeard(): void {
    if (!this.#isSuspected) return;
    this.#isSuspected = false;
    for (const listener of this.#listeners) listener();
  }

  /** Returns the function that removes the listener. */
  whenSilent(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
