import { runToCompletion, STEP_LENGTH } from '@meridian/core/base/coroutine';
import { pausesOf } from '@meridian/core/base/coroutine.testing';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compileGlob } from './glob.ts';

/** Parts of patterns, and the regular expressions that mean the same. */
const PARTS = { a: 'a', b: 'b', '*': '.*', '?': '.', '[ab]': '[ab]', '[^a]': '[^a]', '[c-b]': '[bc]', '\\*': '\\*' };

describe('a pattern', () => {
  it('matches what its regular expression does, also beyond 32 characters', async () => {
    const parts = fc.array(fc.constantFrom(...Object.entries(PARTS)), { maxLength: 6 });
    const names = fc.array(fc.string({ unit: fc.constantFrom(...'abc*\xff'.split('')), maxLength: 6 }), {
      minLength: 30,
    });
    await fc.assert(
      fc.property(parts, names, fc.constantFrom(0, 29, 62), (chosen, ends, length) => {
        const start = 'x'.repeat(length);
        const glob = compileGlob(start + chosen.map(([part]) => part).join(''));
        const expression = new RegExp(`^${start}${chosen.map(([, source]) => source).join('')}$`);
        const all = ends.map((end) => start + end);
        expect(runToCompletion(glob.filterMatching(all))).toEqual(all.filter((name) => expression.test(name)));
      }),
      { numRuns: 300 },
    );
  });

  it('reads a long name once, in steps', () => {
    const glob = compileGlob(`*${'a'.repeat(2_000)}b`);
    const name = 'a'.repeat(100_000);
    const pauses = pausesOf(glob.filterMatching([name]));
    // Its 2,001 characters take 63 words of 32 bits.
    expect(pauses / ((63 * name.length) / STEP_LENGTH)).toBeCloseTo(1, 1);
    expect(runToCompletion(glob.filterMatching([name, `${name}b`])).map(({ length }) => length)).toEqual([100_001]);
  });
});
