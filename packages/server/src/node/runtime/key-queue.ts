/**
 * A line of waiters that each need some keys, first come, first served on each key. Waiters for other keys pass each other. All stand in
 * one line, so no two can wait for each other.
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

  /** Asks of each waiter in turn whether it `leaves`. It `isFirst` if nobody who stays in front of it needs one of its keys. */
  advance(leaves: (waiter: Waiter, isFirst: boolean) => boolean): void {
    if (this.#waiters.length === 0) return;
    // Mostly nobody stays, and then no set is needed.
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
