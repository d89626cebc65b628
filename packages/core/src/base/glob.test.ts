import { expect, it } from 'vitest';
import { pausesOf } from './coroutine.testing.ts';
import { runToCompletion, STEP_LENGTH } from './coroutine.ts';
import { GlobMatcher, parseGlob } from './glob.ts';

const NAMES = ['', 'a', 'ab', 'abc', 'b', 'cb', '*'];

it.each([
  ['', ['']],
  ['ab', ['ab']],
  ['a*', ['a', 'ab', 'abc']],
  ['*b', ['ab', 'b', 'cb']],
  ['?b', ['ab', 'cb']],
  ['[a-b]', ['a', 'b']],
  ['[^a]', ['b', '*']],
  ['\\*', ['*']],
])('the pattern "%s" matches %j, singly and in a list', (pattern, found) => {
  const matcher = new GlobMatcher(parseGlob(pattern));
  expect(NAMES.filter((name) => matcher.matches(name))).toEqual(found);
  expect(runToCompletion(matcher.filterMatching(NAMES))).toEqual(found);
});

it('pauses in a long list, even if all names are too short to be read', () => {
  const pausesIn = (count: number) => pausesOf(new GlobMatcher(parseGlob('ab')).filterMatching(Array(count).fill('a')));
  expect(pausesIn(3)).toBe(0);
  expect(pausesIn(STEP_LENGTH + 1)).toBeGreaterThan(0);
});
