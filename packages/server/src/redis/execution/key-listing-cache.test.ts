import { STEP_KEYS_MAX } from '@meridian/core/base/request-limits';
import { expect, it } from 'vitest';
import { KeyListingCache } from './key-listing-cache.ts';

it('replies to a question as it did the first time, until its room is used up', async () => {
  const listings = new KeyListingCache();
  const lengthOf = async (question: string, keys: number) =>
    (await listings.getOrList(question, async () => new Array<string>(keys).fill('key'))).length;
  await lengthOf('first', STEP_KEYS_MAX);
  await lengthOf('too much', STEP_KEYS_MAX - 1);
  await lengthOf('the rest', STEP_KEYS_MAX - 2);
  expect(await lengthOf('first', 0)).toBe(STEP_KEYS_MAX);
  expect(await lengthOf('too much', 0)).toBe(0);
  expect(await lengthOf('the rest', 0)).toBe(STEP_KEYS_MAX - 2);
});
