/**
 * A queue of waiters that each need some keys, FIFO per key. Waiters for different keys can overtake
 * each other. All are in a single queue, so they cannot deadlock.
 */
export class KeyQueue<Waiter extends { readonly keys: readonly string[] }> {
  #waiters: Waiter[] = [];

  get waiters(): readonly Waiter[] {
    return this.#waiters;
  }

  /** Without `at`, the waiter goes to the end. */
  add(waiter: Waiter, at?: number): void {
    if (at === undefined) this.#waiters.push(waiter);
    else this.#waiters.splice(at, 0, waiter);
  }

  remove(waiter: Waiter): void {
    this.keepOnly((other) => other !== waiter);
  }

  keepOnly(stays: (waiter: Waiter) => boolean): void {
    this.#waiters = this.#waiters.filter(stays);
  }

  /**
   * Calls `leaves` for each waiter in order, and removes the waiter if it returns true. `isFirst` is
   * true if no waiter that remains ahead needs any of this waiter's keys.
   */
  advance(leaves: (waiter: Waiter, isFirst: boolean) => boolean): void {
    if (this.#waiters.length === 0) return;
    // Usually no waiter remains, and then no set is needed.
    let awaited: Set<string> | undefined;
    this.keepOnly((waiter) => {
      if (leaves(waiter, !awaited || hasNone(awaited, waiter.keys))) return false;
      awaited ??= new Set();
      for (const key of waiter.keys) awaited.add(key);
      return true;
    });
  }
}

function hasNone(awaited: ReadonlySet<string>, keys: readonly string[]): boolean {
  for (const key of keys) if (awaited.has(key)) return false;
  return true;
}
