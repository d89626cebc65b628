import { expect, it } from 'vitest';
import { defaultPlacement } from './default-placement.ts';
import type { PlacedRegion } from './layout.ts';

it.each([
  [{ us: 1 }, 'all'],
  [{ us: 2 }, 'all'],
  [{ us: 1, eu: 1 }, 'all'],
  [{ us: 5, eu: 1, ap: 1 }, 'all'],
  [{ us: 3 }, { us: 3 }],
  [{ us: 7 }, { us: 3 }],
  [
    { us: 3, eu: 1 },
    { us: 2, eu: 1 },
  ],
  [
    { us: 3, eu: 2 },
    { us: 2, eu: 2 },
  ],
])('places a namespace in the stores %j as %j', (stores, placement) => {
  const regions = Object.entries(stores).map(([name, length]) => ({ name, stores: Array.from({ length }) }));
  expect(defaultPlacement(regions as unknown as PlacedRegion[])).toEqual(placement);
});
