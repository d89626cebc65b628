import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { ByteSemaphore } from './byte-semaphore.ts';

it('has room up to its limit, and for anything while it is empty', () => {
  const semaphore = new ByteSemaphore(10);
  expect(semaphore.canAcquire(99)).toBe(true);
  semaphore.add(4);
  expect([semaphore.canAcquire(6), semaphore.canAcquire(7)]).toEqual([true, false]);
});

it('lets nobody overtake one who waits for more', async () => {
  const semaphore = new ByteSemaphore(10);
  const entered: number[] = [];
  for (const bytes of [6, 8, 2, 1]) void semaphore.acquire(bytes).then(() => entered.push(bytes));
  await nextTurn();
  expect([entered, semaphore.canAcquire(1)]).toEqual([[6], false]);
  semaphore.add(-6);
  await nextTurn();
  expect(entered).toEqual([6, 8, 2]);
});
