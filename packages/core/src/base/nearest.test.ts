import { expect, it } from 'vitest';
import { findClosestWord } from './nearest.ts';

it.each([
  ['STATUS', 'status'],
  ['statuss', 'status'],
  ['tatus', 'status'],
  ['etag', 'ETAG'],
  ['bakcup', 'backup'],
  ['bakcut', undefined],
])('takes %s for %s, because a third of the letters may differ', (word, meant) => {
  expect(findClosestWord(word, ['stats', 'status', 'states', 'backup', 'ETAG'])).toBe(meant);
});
