import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { amountOfDigits, formatAmount, isAmountInRange, parseAmountBytes, shortenAmount } from './amount.ts';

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

it('shortens a number of any length to one with the same amount', async () => {
  const digits = fc.string({ unit: fc.constantFrom('0', '0', '4', '5', '9'), maxLength: 90, size: 'max' });
  const exponents = fc.oneof(fc.integer({ min: -120, max: 120 }), fc.integer({ min: -999, max: 999 }));
  await fc.assert(
    fc.property(fc.boolean(), digits, digits, exponents, (isNegative, whole, fraction, exponent) => {
      const text = `${isNegative ? '-' : ''}${BigInt(whole)}.${fraction}0e${exponent}`;
      const exact = amountOfDigits(isNegative, `${whole}${fraction}0`, exponent - fraction.length - 1);
      expect(parseAmountBytes(Buffer.from(shortenAmount(text)))).toBe(isAmountInRange(exact) ? exact : undefined);
    }),
    { numRuns: 1_000 },
  );
});
