import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { dot } from '../entries/record.testing.ts';
import { compareDots, sameDot } from './dot.ts';

describe('a dot', () => {
  it('stands in one total order', async () => {
    const few = fc
      .tuple(fc.constantFrom('aaa', 'bbb', 'Bbb'), fc.integer({ min: 1, max: 12 }))
      .map(([store, sequence]) => dot(store, sequence));
    await fc.assert(
      fc.property(few, few, few, (one, two, three) => {
        expect(Math.sign(compareDots(one, two))).toBe(0 - Math.sign(compareDots(two, one)));
        expect(compareDots(one, two) === 0).toBe(sameDot(one, two));
        if (compareDots(one, two) <= 0 && compareDots(two, three) <= 0)
          expect(compareDots(one, three)).toBeLessThanOrEqual(0);
      }),
    );
    expect(compareDots(dot('aaa', 9), dot('aaa', 10))).toBeLessThan(0);
  });
});
