import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { EMPTY_VECTOR } from '../record/causality/version-vector.ts';
import { anyVector, vector } from '../record/entries/record.testing.ts';
import { vector as codec, vectorOrReuse } from './fields.ts';

describe('a vector between nodes', () => {
  it('can be restored from its entries', async () => {
    await fc.assert(
      fc.property(anyVector, (drawn) => {
        expect(codec.decode(codec.encode(drawn))).toEqual(drawn);
      }),
    );
    expect(codec.decode([])).toBe(EMPTY_VECTOR);
  });

  it('is not made anew if it is the same as before', async () => {
    await fc.assert(
      fc.property(anyVector, anyVector, (before, after) => {
        expect(vectorOrReuse(before, [...after])).toEqual(after);
        expect(vectorOrReuse(before, [...before])).toBe(before);
      }),
    );
  });

  it('has no entry of 0, and only the higher of two for the same store', () => {
    expect(
      codec.decode([
        ['a', 0],
        ['b', 3],
        ['b', 2],
      ]),
    ).toEqual(vector({ b: 3 }));
    expect(
      codec.decode([
        ['b', 2],
        ['b', 3],
      ]),
    ).toEqual(vector({ b: 3 }));
  });
});
