import { expect, it } from 'vitest';
import type { PlacedRegion } from '../layout.ts';
import { findNewStoreProblems } from './new-stores-check.ts';

const regionOf = (...stores: object[]) => [{ name: 'us', stores }] as unknown as readonly PlacedRegion[];

it('names the version that a new store has to give, which is one above all in the file', () => {
  const before = regionOf({ name: 'us-1' }, { name: 'us-2', joined: 3 });
  const after = regionOf({ name: 'us-1' }, { name: 'us-2', joined: 3 }, { name: 'us-3' });
  expect(findNewStoreProblems(before, after, [])).toEqual([expect.stringContaining('"joined: 4"')]);
});
