// @module-tag ci

import { expect, it } from 'vitest';
import { explore, QUICK_PLANS } from './plans.ts';
import { search } from './search.ts';
import { itFindsBugs, itFindsNoFault } from './searches.testing.ts';

itFindsNoFault(QUICK_PLANS);

itFindsBugs([
  ['removed-row-vouches', 'read-after-missed-delete'],
  ['promises-elsewhere-forgotten', 'offer-after-missed-delete'],
]);

it('a search that does not finish is no pass', async () => {
  expect((await explore('two-offers', 100)).verdict).toBe('unfinished');
});

it('a search tells a shortest way to a fault', async () => {
  const counting = {
    starts: [1],
    stepsFrom: (number: number) => [['add one', number + 1] as const, ['triple', 3 * number] as const],
    nameOf: String,
    describe: String,
    faultIn: (number: number) => (number === 10 ? 'It is ten.' : undefined),
  };
  const { history } = await search(counting, 100);
  expect(history.replace(/ {2,}/g, ': ').split('\n')).toEqual([
    'at first: 1',
    'triple: 3',
    'triple: 9',
    'add one: 10',
    'It is ten.',
  ]);
});
