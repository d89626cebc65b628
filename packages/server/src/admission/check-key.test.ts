import { IDEMPOTENCY_RECORD_PREFIX } from '@meridian/core/consensus/transactions/idempotency-records';
import { expect, it } from 'vitest';
import { checkKey } from './check-key.ts';

it.each([
  ['is empty', '', ' '],
  ['clients remove it', '.', '.a'],
  ['clients remove it', '..', '...'],
  ['reserved', `${IDEMPOTENCY_RECORD_PREFIX}a`, `a${IDEMPOTENCY_RECORD_PREFIX}`],
  ['half a surrogate pair', '\ud83d', '\ud83d\ude00'],
  ['1025 bytes', `${'€'.repeat(341)}é`, `${'€'.repeat(341)}e`],
])('rejects a key with the words "%s", and takes a similar one', (words, wrong, right) => {
  expect(() => checkKey(wrong)).toThrow(words);
  expect(checkKey(right)).toBe(right);
});
