import { expect, it } from 'vitest';
import { asFailure, mapAll, resultOf } from './outcome.ts';

it('returns at once unless a result is a promise, and keeps the order', async () => {
  expect(mapAll([1, 2], (item) => item)).toEqual([1, 2]);
  expect(await mapAll([1, 2], (item) => (item === 1 ? Promise.resolve(item) : item))).toEqual([1, 2]);
});

it('throws at once, or rejects if an earlier item is still under way', async () => {
  const resultFor = (item: string): Promise<string> => {
    if (item === 'bad') throw new Error(item);
    return Promise.reject(new Error(item));
  };
  expect(() => mapAll(['bad', 'slow'], resultFor)).toThrow('bad');
  await expect(mapAll(['slow', 'bad'], resultFor)).rejects.toThrow('bad');
});

it('takes nothing that was thrown for a result', () => {
  expect(() => resultOf(asFailure('a text'))).toThrow('a text');
});
