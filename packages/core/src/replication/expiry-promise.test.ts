import { expect, it } from 'vitest';
import { dot, record, sibling, vector } from '../record/entries/record.testing.ts';
import { lowerExpiryPromise, NO_PROMISE, timeOfEdit } from './expiry-promise.ts';

it.each([
  [1, 900, 900],
  [1, 901, 100],
  [2, 900, 100],
])(
  'after a promise up to 900 and two clocks that went back, write %i that ends at %i is edited as at %i',
  (sequence, expiresAtMs, expected) => {
    const seen = vector({ a: 1 });
    const promise = lowerExpiryPromise(lowerExpiryPromise({ ...NO_PROMISE, pastMs: 900 }, 500, seen), 50, seen);
    expect(timeOfEdit(record([sibling(dot('a', sequence), 1, { expiresAtMs })]), 100, promise)).toBe(expected);
  },
);
