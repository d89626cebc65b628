import { appended } from '@meridian/core/base/appended';
import { MeridianError } from '@meridian/core/base/errors';
import { KeyMap } from '@meridian/core/base/key-map';
import type { Clock } from '../../ports/clock.ts';

/** Empty lock tables are dropped once there are this many tables, because clients can send any number of namespace names. */
const TABLES_KEPT = 64;

interface Lock {
  readonly key: string;
  holders: number;
  isExclusive: boolean;
  waiting: { readonly isExclusive: boolean; readonly enter: () => void }[] | undefined;
}

/** The kind of lock that a caller requests, and how long the caller may wait. */
export interface LockRequest {
  readonly namespace: string;
  readonly isExclusive: boolean;
  readonly timeoutMs: number;
}

/**
 * Readers-writer locks for keys on this node. A read-modify-write holds its keys exclusively between its read and its write.
 * Writes that need no read share the lock, so that they can still be committed in one batch. Locks are granted in FIFO order.
 */
export class KeyLocks {
  /** The locks by namespace, and then by key. An empty table is kept, or each isolated write would allocate a new one. */
  readonly #locks = new Map<string, KeyMap<Lock>>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Runs `work` while holding the locks of `keys`, which must be distinct. `work` must not throw, but may reject.
   * @throws RATE_LIMITED if the wait for a lock took longer than `timeoutMs`, because the client may have given up by then
   */
  withLocks<Result>(lockRequest: LockRequest, keys: readonly string[], work: () => Promise<Result>): Promise<Result> {
    const { namespace, isExclusive } = lockRequest;
    const locks = this.#locksIn(namespace);
    let acquired: Lock[] = [];
    for (const key of keys) {
      const lock = lockOf(locks, key, isExclusive);
      if (!isFree(lock, isExclusive)) break;
      lock.holders += 1;
      acquired = appended(acquired, lock);
    }
    const releaseAll = (): void => {
      for (const lock of acquired) release(locks, lock);
    };
    // A caller that has to wait releases the locks that it holds, and acquires them again in key order. That prevents deadlocks.
    if (acquired.length < keys.length) for (const lock of acquired.splice(0)) release(locks, lock);
    const workResult =
      acquired.length < keys.length ? this.#acquireInKeyOrder(lockRequest, keys, locks, acquired).then(work) : work();
    workResult.then(releaseAll, releaseAll);
    return workResult;
  }

  #locksIn(namespace: string): KeyMap<Lock> {
    let locks = this.#locks.get(namespace);
    if (!locks) {
      if (this.#locks.size >= TABLES_KEPT) this.#dropUnused();
      locks = new KeyMap();
      this.#locks.set(namespace, locks);
    }
    return locks;
  }

  #dropUnused(): void {
    for (const [namespace, { size }] of this.#locks) if (size === 0) this.#locks.delete(namespace);
  }

  /** Acquires the locks in key order. Adds each lock to `acquired` immediately, even if this method then throws. */
  async #acquireInKeyOrder(
    lockRequest: LockRequest,
    keys: readonly string[],
    locks: KeyMap<Lock>,
    acquired: Lock[],
  ): Promise<void> {
    const { isExclusive, timeoutMs } = lockRequest;
    for (const key of keys.toSorted()) {
      const lock = lockOf(locks, key, isExclusive);
      acquired.push(lock);
      if (isFree(lock, isExclusive)) {
        lock.holders += 1;
        continue;
      }
      const sinceMs = this.#clock.monotonicMs();
      const waiting = lock.waiting ?? [];
      lock.waiting = waiting;
      await new Promise<void>((enter) => waiting.push({ isExclusive, enter }));
      if (this.#clock.monotonicMs() - sinceMs > timeoutMs) throw tooManyWaiting();
    }
  }
}

export function tooManyWaiting(): MeridianError {
  return new MeridianError(
    'RATE_LIMITED',
    'Too many commands are waiting to change this key. Nothing was done. Try again later.',
  );
}

/** Returns the key's lock. A key without a holder gets a new lock, which the caller must acquire. */
function lockOf(locks: KeyMap<Lock>, key: string, isExclusive: boolean): Lock {
  const existingLock = locks.get(key);
  if (existingLock) return existingLock;
  const lock = { key, holders: 0, isExclusive, waiting: undefined };
  locks.set(key, lock);
  return lock;
}

function isFree(lock: Lock, isExclusive: boolean): boolean {
  return lock.holders === 0 || (!isExclusive && !lock.isExclusive && !lock.waiting?.length);
}

function release(locks: KeyMap<Lock>, lock: Lock): void {
  lock.holders -= 1;
  if (lock.holders > 0) return;
  const { waiting } = lock;
  if (!waiting?.length) {
    locks.delete(lock.key);
    return;
  }
  // Grant the lock to all shared waiters at the head of the queue, or to the first waiter alone if it is exclusive.
  const firstExclusiveAt = waiting.findIndex(({ isExclusive }) => isExclusive);
  const next = waiting.splice(0, firstExclusiveAt < 0 ? waiting.length : Math.max(1, firstExclusiveAt));
  lock.holders = next.length;
  lock.isExclusive = firstExclusiveAt === 0;
  for (const { enter } of next) enter();
}
