import { expect, it } from 'vitest';
import { overlaySorted } from './overlaid.ts';

it.each([
  ['bdf', 'ACDGH', 'AbCDfGH'],
  ['cde', 'ABC', 'ABCde'],
  ['', 'A', 'A'],
  ['a', '', 'a'],
])('the rows "%s" under the newer rows "%s" read as "%s"', (lower, upper, merged) => {
  expect([...overlaySorted(lower, upper, (one, other) => one.toLowerCase().localeCompare(other))].join('')).toBe(
    merged,
  );
});
