import { MeridianError } from '@meridian/core/wire/errors';
import type { Clock } from '../../ports/clock.ts';

interface Lock {
  readonly key: string;
  holders: number;
  isExclusive: boolean;
  readonly waiting: { readonly isExclusive: boolean; readonly enter: () => void }[];
}

/** The key to lock, and for how long its caller may wait. */
export interface WantedLock {
  readonly namespace: string;
  readonly key: string;
  readonly isExclusive: boolean;
  readonly timeoutMs: number;
}

/**
 * Readers-writer locks for the keys of this node. A read-modify-write holds its key exclusively between its read and its write. Writes that
 * need no read share the lock, so that they can still be committed in one batch. Callers get the lock in the order in which they have
 * asked.
 */
export class KeyLocks {
  /**
   * The locks, by namespace and then by key. The maps are nested because a single string joined from both names would have to be built and
   * hashed for every write.
   */
  readonly #locks = new Map<string, Map<string, Lock>>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Runs `work` while holding the key's lock.
   * @throws RATE_LIMITED if the wait for the lock took longer than `timeoutMs`, because the client may have given up by then
   */
  hold<Result>(wanted: WantedLock, work: () => Promise<Result>): Promise<Result> {
    return this.holdAll(wanted, [wanted.key], work);
  }

  /** Like `hold`, for different keys. All callers take their locks in the same order, so no two can wait for each other. */
  async holdAll<Result>(
    { namespace, isExclusive, timeoutMs }: Omit<WantedLock, 'key'>,
    keys: readonly string[],
    work: () => Promise<Result>,
  ): Promise<Result> {
    const locks = this.#locks.get(namespace) ?? new Map<string, Lock>();
    if (locks.size === 0 && keys.length > 0) this.#locks.set(namespace, locks);
    const held: Lock[] = [];
    try {
      for (const key of keys.length > 1 ? keys.toSorted() : keys) {
        const lock = locks.get(key) ?? { key, holders: 0, isExclusive, waiting: [] };
        held.push(lock);
        if (lock.holders === 0) locks.set(key, lock);
        if (lock.holders === 0 || (!isExclusive && !lock.isExclusive && lock.waiting.length === 0)) lock.holders += 1;
        else await this.#waitFor(lock, isExclusive, timeoutMs);
      }
      return await work();
    } finally {
      for (const lock of held) this.#leave(locks, lock);
      if (locks.size === 0 && held.length > 0) this.#locks.delete(namespace);
    }
  }

  /** The caller holds the lock afterwards, even if this throws. */
  async #waitFor({ waiting }: Lock, isExclusive: boolean, timeoutMs: number): Promise<void> {
    const sinceMs = this.#clock.monotonicMs();
    await new Promise<void>((enter) => waiting.push({ isExclusive, enter }));
    if (this.#clock.monotonicMs() - sinceMs > timeoutMs)
      throw new MeridianError(
        'RATE_LIMITED',
        'Too many commands wait to change this key. Nothing was done. Try again later.',
      );
  }

  #leave(locks: Map<string, Lock>, lock: Lock): void {
    lock.holders -= 1;
    if (lock.holders > 0) return;
    const { waiting } = lock;
    if (waiting.length === 0) {
      locks.delete(lock.key);
      return;
    }
    const sharers = waiting.findIndex(({ isExclusive }) => isExclusive);
    const next = waiting.splice(0, sharers < 0 ? waiting.length : Math.max(1, sharers));
    lock.holders = next.length;
    lock.isExclusive = sharers === 0;
    for (const { enter } of next) enter();
  }
}
