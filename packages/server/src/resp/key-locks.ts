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
  /** By namespace and key. A text joined from both would have to be copied and hashed for every write. */
  readonly #locks = new Map<string, Map<string, Lock>>();
  readonly #waitMsMax: number;

  constructor(waitMsMax: number) {
    this.#waitMsMax = waitMsMax;
  }

  /** @throws RATE_LIMITED if its turn comes too late: the client may have given up */
  async hold<Result>(
    namespace: string,
    key: string,
    isExclusive: boolean,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const locks = this.#locks.get(namespace) ?? new Map<string, Lock>();
    if (locks.size === 0) this.#locks.set(namespace, locks);
    let lock = locks.get(key);
    let waitedMs = 0;
    if (!lock) {
      lock = { holders: 1, isExclusive, waiting: [] };
      locks.set(key, lock);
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
      this.#leave(locks, key, lock);
      if (locks.size === 0) this.#locks.delete(namespace);
    }
  }

  #leave(locks: Map<string, Lock>, key: string, lock: Lock): void {
    lock.holders -= 1;
    if (lock.holders > 0) return;
    const { waiting } = lock;
    if (waiting.length === 0) {
      locks.delete(key);
      return;
    }
    const sharers = waiting.findIndex(({ isExclusive }) => isExclusive);
    const next = waiting.splice(0, sharers < 0 ? waiting.length : Math.max(1, sharers));
    lock.holders = next.length;
    lock.isExclusive = sharers === 0;
    for (const { enter } of next) enter();
  }
}
