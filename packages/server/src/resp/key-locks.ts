import { MeridianError } from '@meridian/core/wire/errors';

interface Lock {
  holders: number;
  isExclusive: boolean;
  readonly waiting: { readonly isExclusive: boolean; readonly enter: () => void }[];
}

/**
 * Keeps other writes of this node's clients away from a key while a command reads it and then writes it. Writes that need no read share the
 * lock, so that they still reach the disk together.
 */
export class KeyLocks {
  readonly #locks = new Map<string, Lock>();
  readonly #waitMsMax: number;

  constructor(waitMsMax: number) {
    this.#waitMsMax = waitMsMax;
  }

  /** @throws RATE_LIMITED if its turn comes too late: the client may have given up */
  async hold<Result>(name: string, isExclusive: boolean, work: () => Promise<Result>): Promise<Result> {
    let lock = this.#locks.get(name);
    let waitedMs = 0;
    if (!lock) {
      lock = { holders: 1, isExclusive, waiting: [] };
      this.#locks.set(name, lock);
    } else if (!isExclusive && !lock.isExclusive && lock.waiting.length === 0) {
      lock.holders += 1;
    } else {
      const { waiting } = lock;
      const sinceMs = performance.now();
      await new Promise<void>((enter) => waiting.push({ isExclusive, enter }));
      waitedMs = performance.now() - sinceMs;
    }
    try {
      if (waitedMs > this.#waitMsMax)
        throw new MeridianError(
          'RATE_LIMITED',
          'Too many commands wait to change this key. Nothing was done. Try again later.',
        );
      return await work();
    } finally {
      this.#leave(name, lock);
    }
  }

  #leave(name: string, lock: Lock): void {
    lock.holders -= 1;
    if (lock.holders > 0) return;
    const { waiting } = lock;
    if (waiting.length === 0) {
      this.#locks.delete(name);
      return;
    }
    const sharers = waiting.findIndex(({ isExclusive }) => isExclusive);
    const next = waiting.splice(0, sharers < 0 ? waiting.length : Math.max(1, sharers));
    lock.holders = next.length;
    lock.isExclusive = sharers === 0;
    for (const { enter } of next) enter();
  }
}
