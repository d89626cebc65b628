import type { StoreName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { layoutOf } from '../../node/cluster.testing.ts';
import { hasEveryKey } from './coverage.ts';

const LAYOUT = layoutOf({ us: 3, eu: 1, ap: 1 });

it.each([
  ['eventual', 'all', 'us-1 us-2 eu-1', true],
  ['eventual', 'all', 'us-1 eu-1 ap-1', false],
  ['eventual', { us: 2 }, 'us-1 eu-1', true],
  ['eventual', { us: 2 }, 'us-1 us-3', false],
  ['eventual', { eu: 2 }, 'eu-1', false],
  ['strong', 'all', 'eu-1', true],
  ['strong', 'all', 'eu-1 ap-1', false],
  ['strong', { us: 3, eu: 1 }, 'us-1 eu-1', true],
] as const)(
  'a backup has every key in mode %s with the placement %j and without %s: %s',
  (mode, placement, lacking, expected) => {
    expect(hasEveryKey({ mode, placement }, LAYOUT, new Set(lacking.split(' ') as StoreName[]))).toBe(expected);
  },
);
