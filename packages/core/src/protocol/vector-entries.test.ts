import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { EMPTY_VECTOR } from '../record/causality/version-vector.ts';
import { anyVector, vector } from '../record/entries/record.testing.ts';
import type { WireVector } from './message-fields.ts';
import { vectorFromWire, vectorFromWireOrReuse, vectorToWire } from './vector-entries.ts';

const entries = (...list: [string, number][]) => list as unknown as WireVector;

describe('a vector between nodes', () => {
  it('can be restored from its entries', async () => {
    await fc.assert(
      fc.property(anyVector, (drawn) => {
        expect(vectorFromWire(vectorToWire(drawn))).toEqual(drawn);
      }),
    );
    expect(vectorFromWire([])).toBe(EMPTY_VECTOR);
  });

  it('is not made anew if it is the same as before', async () => {
    await fc.assert(
      fc.property(anyVector, anyVector, (before, after) => {
        expect(vectorFromWireOrReuse(before, vectorToWire(after))).toEqual(after);
        expect(vectorFromWireOrReuse(before, vectorToWire(before))).toBe(before);
      }),
    );
  });

  it('has no entry of 0, and only the higher of two for the same store', () => {
    expect(vectorFromWire(entries(['a', 0], ['b', 3], ['b', 2]))).toEqual(vector({ b: 3 }));
    expect(vectorFromWire(entries(['b', 2], ['b', 3]))).toEqual(vector({ b: 3 }));
  });
});
