import { expect, it } from 'vitest';
import { isMainLosingVersionOf, mainVersionsFirst, sameLosingVersion } from './losing-version.ts';

const loser = (depth: number, isInLostObject = false, party = 'us.a') => ({ party, isInLostObject, depth });

it('the outermost loser comes first, and inner ones keep their order whatever their depth', () => {
  const inner = [loser(2), loser(0, true), loser(1)];
  expect([loser(1, true), ...inner, loser(0)].sort(mainVersionsFirst)).toEqual([loser(0), ...inner, loser(1, true)]);
});

it.each([
  [loser(0), true],
  [loser(1), false],
  [loser(0, true), false],
  [loser(0, false, 'eu.a'), false],
  [undefined, false],
])('%j is the outermost loser of us.a: %s', (one, expected) => {
  expect([isMainLosingVersionOf('us.a', one), sameLosingVersion(loser(0), one)]).toEqual([expected, expected]);
});
