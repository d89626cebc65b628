import { expect, it } from 'vitest';
import { BrokenInvariant, invariant } from './invariant.ts';

it('a broken invariant stops the operation, and names its rule', () => {
  expect(() => invariant(false, 'sequences rise')).toThrow(
    new BrokenInvariant('An invariant is broken: sequences rise. This is a bug in Meridian. Please report it.'),
  );
});
