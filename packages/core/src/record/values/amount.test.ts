import { expect, it } from 'vitest';
import { formatAmount, parseAmountBytes } from './amount.ts';

it.each([
  ['-1.50E1', '-15'],
  ['-5e-18', '-0.00000000000000001'],
  ['4e-18', '0'],
  ['9'.repeat(30), '9'.repeat(30)],
  ['1e30', undefined],
  ['-1e30', undefined],
  ['1e-1000', undefined],
  ['01', undefined],
  [`1.${'0'.repeat(62)}`, '1'],
  [`1.${'0'.repeat(63)}`, undefined],
])('a counter takes %s as %s', (text, expected) => {
  const amount = parseAmountBytes(Buffer.from(text));
  expect(amount === undefined ? undefined : formatAmount(amount)).toBe(expected);
});
