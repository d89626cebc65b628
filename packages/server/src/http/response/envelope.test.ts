import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { timeText } from './envelope.ts';

describe('timeText', () => {
  it('is what Date would write, for any time a record can have', () => {
    fc.assert(
      fc.property(fc.integer({ min: 0, max: TIME_MS_MAX }), (timeMs) => {
        expect(timeText(timeMs)).toBe(new Date(timeMs).toISOString());
      }),
    );
    for (const timeMs of [
      0, 999, 1000, 256_000, 256_999, 512_000, 1_795_921_200_999, 1_795_921_201_000, 1_795_921_200_500,
    ])
      expect(timeText(timeMs)).toBe(new Date(timeMs).toISOString());
  });
});
