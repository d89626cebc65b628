import { expect, it } from 'vitest';
import { appended } from './appended.ts';

it('keeps the order, and copies no list that has items', () => {
  const one = appended([], 'a');
  expect(appended(one, 'b')).toBe(one);
  expect(one).toEqual(['a', 'b']);
});
