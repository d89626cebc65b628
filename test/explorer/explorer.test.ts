// @module-tag ci

import { expect, it } from 'vitest';
import { LeaseModel } from './lease-model.ts';
import { explore, HOME_AND_LOST_DISK, QUICK_PLANS } from './plans.ts';
import { search } from './search.ts';
import { itFindsBugs, itFindsNoFault } from './searches.testing.ts';

itFindsNoFault(QUICK_PLANS);

itFindsBugs([
  ['removed-row-vouches', 'read-after-missed-delete'],
  ['promises-elsewhere-forgotten', 'offer-after-missed-delete'],
  // The rules of reads at home.
  ['writer-ignores-home', 'home-and-offer'],
  ['reader-ignores-home', 'home-and-offer'],
  ['base-not-known', 'home-and-write'],
  ['base-held-by-majority', 'home-and-write'],
  ['tombstone-has-home', 'home-and-removal'],
  ['home-ignores-intent', 'home-and-intent'],
  ['confirmed-under-later-lease', 'home-moves'],
  ['no-confirmation', 'home-and-write'],
]);

it('a reader that keeps the lease of a lost disk is found', async () => {
  const { history } = await search(new LeaseModel({ ...HOME_AND_LOST_DISK, leases: 'kept' }), 100_000);
  expect(history).toMatch(/b loses its disk.*No order explains this/s);
});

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
