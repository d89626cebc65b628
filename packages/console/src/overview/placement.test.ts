import { expect, it } from 'vitest';
import { isStoredOnlyElsewhere, placementText } from './placement.ts';

const everywhere = { name: 'default', placement: 'all' } as const;
const placed = { name: 'shop', placement: { eu: 3, ap: 1, us: 0 } };

it('names the regions of a namespace, and counts replicas only where there are several', () => {
  expect([everywhere, placed].map(placementText)).toEqual(['all regions', 'eu (3) and ap']);
});

it('tells a namespace of other regions from an empty one, and from one that is moving away', () => {
  expect(isStoredOnlyElsewhere(placed, 'us', 0)).toBe(true);
  expect(isStoredOnlyElsewhere(placed, 'eu', 0)).toBe(false);
  expect(isStoredOnlyElsewhere(everywhere, 'us', 0)).toBe(false);
  expect(isStoredOnlyElsewhere(placed, 'us', 7)).toBe(false);
});
