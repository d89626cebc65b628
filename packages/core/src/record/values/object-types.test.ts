import { expect, it } from 'vitest';
import { collectionTypeOf } from './object-types.ts';

it.each(['hash', 'set'])('knows a %s that release 0.3.0 has stored', (type) => {
  expect(collectionTypeOf(`application/vnd.meridian.${type}+json`)).toBe(type);
});
