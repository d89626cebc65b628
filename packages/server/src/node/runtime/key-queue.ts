/**
 * A queue of waiters that each need some keys, such as transactions or requests for reservations. It is FIFO per key,
 * and waiters for different keys can overtake each other. All are in a single queue, so they cannot deadlock.
 */
export class KeyQueue<Waiter extends { readonly keys: readonly string[] }> {
  #waiters: Waiter[] = [];

  get waiters(): readonly Waiter[] {
    return this.#waiters;
  }

  /** Inserts the waiter at the index `at`, or at the end by default. */
  add(waiter: Waiter, at?: number): void {
    if (at === undefined) this.#waiters.push(waiter);
    else this.#waiters.splice(at, 0, waiter);
  }

  remove(waiter: Waiter): void {
    this.keepOnly((other) => other !== waiter);
  }

  keepOnly(shouldStay: (waiter: Waiter) => boolean): void {
    this.#waiters = this.#waiters.filter(shouldStay);
  }

  /**
   * Calls `shouldLeave` for each waiter in order, and removes the waiter if it returns true. `isFirst` is
   * true if no waiter that remains ahead needs any of this waiter's keys.
   */
  advance(shouldLeave: (waiter: Waiter, isFirst: boolean) => boolean): void {
    if (this.#waiters.length === 0) return;
    // Usually no waiter remains, and then no set is needed.
    let keysNeededAhead: Set<string> | undefined;
    this.keepOnly((waiter) => {
      if (shouldLeave(waiter, !keysNeededAhead || hasNone(keysNeededAhead, waiter.keys))) return false;
      keysNeededAhead ??= new Set();
      for (const key of waiter.keys) keysNeededAhead.add(key);
      return true;
    });
  }
}

function hasNone(keysNeededAhead: ReadonlySet<string>, keys: readonly string[]): boolean {
  for (const key of keys) if (keysNeededAhead.has(key)) return false;
  return true;
}
