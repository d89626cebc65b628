import { expect, it } from 'vitest';
import { splitIntoGroups } from './groups.ts';

it.each([
  ['', []],
  ['1111', ['111', '1']],
  ['32419', ['32', '41', '9']],
])('groups of up to three end with the item that reaches five bytes: %j', (sizes, groups) => {
  expect([...splitIntoGroups(sizes, 3, 5, Number)].map((group) => group.join(''))).toEqual(groups);
});
