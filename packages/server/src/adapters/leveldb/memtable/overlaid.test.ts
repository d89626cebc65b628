import { expect, it } from 'vitest';
import { overlaid } from './overlaid.ts';

it.each([
  ['bdf', 'ACDGH', 'AbCDfGH'],
  ['cde', 'ABC', 'ABCde'],
  ['', 'A', 'A'],
  ['a', '', 'a'],
])('the rows "%s" under the newer rows "%s" read as "%s"', (lower, upper, merged) => {
  expect([...overlaid(lower, upper, (one, other) => one.toLowerCase().localeCompare(other))].join('')).toBe(merged);
});
