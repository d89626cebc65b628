import { expect, it } from 'vitest';
import { mapMaybeAsync, toError, unwrapOutcome } from './outcome.ts';

it('returns at once unless a result is a promise, and keeps the order', async () => {
  expect(mapMaybeAsync([1, 2], (item) => item)).toEqual([1, 2]);
  expect(await mapMaybeAsync([1, 2], (item) => (item === 1 ? Promise.resolve(item) : item))).toEqual([1, 2]);
});

it('throws at once, or rejects if an earlier item is still under way', async () => {
  const resultFor = (item: string): Promise<string> => {
    if (item === 'bad') throw new Error(item);
    return Promise.reject(new Error(item));
  };
  expect(() => mapMaybeAsync(['bad', 'slow'], resultFor)).toThrow('bad');
  await expect(mapMaybeAsync(['slow', 'bad'], resultFor)).rejects.toThrow('bad');
});

it('takes nothing that was thrown for a result', () => {
  expect(() => unwrapOutcome(toError('a text'))).toThrow('a text');
});
