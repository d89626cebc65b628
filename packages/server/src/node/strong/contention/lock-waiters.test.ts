import type { RecordKey } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { onStore, type StoreAlone } from '../../store/store.testing.ts';
import { LockWaiters } from './lock-waiters.ts';
import { Reservations } from './reservations.ts';

const KEY = 'locks.1\0door' as RecordKey;

function lineOn({ clock, time }: StoreAlone) {
  const lock = { isFree: false };
  const reservations = new Reservations(clock);
  const waiters = new LockWaiters({
    clock,
    reservations,
    hotKeys: { onLockAwaited() {} } as never,
    isFree: async () => lock.isFree,
  });
  /** Resolves with the time at which the wait has ended, and with whether the caller has a reservation. */
  const wait = (name: string, ms = 60_000) =>
    waiters.wait(KEY, name, ms, 100).then(() => [time.nowMs, reservations.has(name)]);
  return { lock, time, turns: reservations, waiters, wait };
}

const onLine = (play: (line: ReturnType<typeof lineOn>) => Promise<void>) => onStore((alone) => play(lineOn(alone)));

it('calls one waiter at a time, and the next if that one does not take the lock', () =>
  onLine(async ({ waiters, wait }) => {
    const waits = [wait('gone'), wait('one'), wait('two')];
    waiters.leave(KEY, 'gone');
    waiters.reserveForNextWaiter(KEY);
    waiters.reserveForNextWaiter(KEY);
    expect(await Promise.all(waits)).toEqual([
      [0, false],
      [0, true],
      [600, true],
    ]);
  }));

it('notices by itself that the lock has expired', () =>
  onLine(async ({ lock, wait }) => {
    const waiting = wait('one');
    lock.isFree = true;
    expect(await waiting).toEqual([250, true]);
  }));

it.each([
  [1_900, 'one'],
  [2_300, 'two'],
])('after the first waiter was away for %i ms, calls %s', (awayMs, called) =>
  onLine(async ({ time, turns, waiters, wait }) => {
    await Promise.race([wait('one', 0), wait('two')]);
    await time.sleep(awayMs);
    void wait('one');
    waiters.reserveForNextWaiter(KEY);
    expect(turns.has(called)).toBe(true);
  }),
);

it('calls a waiter again whose create was rejected', () =>
  onLine(async ({ turns, waiters, wait }) => {
    for (const name of ['one', 'two']) void wait(name);
    waiters.reserveForNextWaiter(KEY);
    turns.cancel('one');
    waiters.onRejected(KEY, 'one');
    waiters.reserveForNextWaiter(KEY);
    expect(turns.has('one')).toBe(true);
  }));

it('wakes its waiters when the node stops', () =>
  onLine(async ({ waiters, wait }) => {
    const waiting = wait('one');
    waiters.stop();
    expect(await waiting).toEqual([0, false]);
  }));
