/**
 * The client's failure detector for one node. The node counts as unresponsive if a request to it is overdue, it has
 * sent nothing else since, and another node responds. The listeners are the watches that stream from this node. They
 * would need many seconds to detect the failure themselves, because a silent stream may simply have no events.
 */
export class Liveness {
  readonly #listeners = new Set<() => void>();
  #responseCount = 0;
  #isSuspected = false;

  get hasListeners(): boolean {
    return this.#listeners.size > 0;
  }

  /** How many times the node has responded. */
  get responseCount(): number {
    return this.#responseCount;
  }

  /** Records a response from this node, which clears any suspicion. */
  recordResponse(): void {
    this.#responseCount += 1;
    this.#isSuspected = false;
  }

  /**
   * Suspects the node if it has not responded to anything since an overdue request was sent.
   * @param responseCountAtSend the value of `responseCount` when that request was sent
   */
  suspectIfSilentSince(responseCountAtSend: number): void {
    if (this.#responseCount === responseCountAtSend) this.#isSuspected = true;
  }

  /**
   * Another node has responded, so the client's own network works. Notifies the listeners if this node is suspected.
   */
  onOtherNodeResponded(): void {
    if (!this.#isSuspected) return;
    this.#isSuspected = false;
    for (const listener of this.#listeners) listener();
  }

  /** Calls `listener` whenever the node is found unresponsive. Returns the function that removes the listener. */
  addUnresponsiveListener(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
