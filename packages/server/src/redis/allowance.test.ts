import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { Allowance } from './allowance.ts';

it('has room up to its limit, and for anything while it is empty', () => {
  const allowance = new Allowance(10);
  expect(allowance.has(99)).toBe(true);
  allowance.add(4);
  expect([allowance.has(6), allowance.has(7)]).toEqual([true, false]);
});

it('lets nobody overtake one who waits for more', async () => {
  const allowance = new Allowance(10);
  const entered: number[] = [];
  for (const bytes of [6, 8, 2, 1]) void allowance.take(bytes).then(() => entered.push(bytes));
  await nextTurn();
  expect([entered, allowance.has(1)]).toEqual([[6], false]);
  allowance.add(-6);
  await nextTurn();
  expect(entered).toEqual([6, 8, 2]);
});
