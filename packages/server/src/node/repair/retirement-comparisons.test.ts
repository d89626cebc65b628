import type { StoreId, StoreName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { RetirementComparisons } from './retirement-comparisons.ts';

const EU = 'eu' as StoreName;
const RETIRED_ID = 'ap.a' as StoreId;
const USUAL = {
  id: 'us.a',
  count: 0,
  away: [{ store: 'ap', ids: [RETIRED_ID], since: 3 }],
  isAway: true,
  isBootstrapped: true,
  isEuLive: true,
  unreachable: ['ap'] as string[] | undefined,
  nodesOfAp: [{}],
};
type Situation = Partial<typeof USUAL>;

function afterRetirement(situation: Situation = {}) {
  const given = { ...USUAL, ...situation };
  let entry: string | undefined;
  const comparisons = new RetirementComparisons(
    stub({
      appliedSequences: { onProgress: () => {} },
      bootstrap: {
        isBootstrapped: () => given.isBootstrapped,
        get startedCount() {
          return given.count;
        },
      },
      catalog: {
        layout: {
          absentRetiredStores: () => given.away,
          isRetiredAndAway: (name: string) => name === 'ap' && given.isAway,
        },
      },
      peers: {
        otherStores: () => (given.isAway ? [['eu'], ['ap']] : [['eu']]),
        bestNodeOfStore: () => (given.unreachable ? { layout: { unreachable: given.unreachable } } : {}),
        isStoreLive: () => given.isEuLive,
        nodesOf: () => given.nodesOfAp,
      },
      store: {
        get id() {
          return given.id;
        },
        metadataEntry: () => entry,
        replaceMetadataEntry: async (_name: string, _before: unknown, after: string) => {
          entry = after;
          return true;
        },
      },
    }),
  );
  return { comparisons, given };
}

it.each<[string, Situation, boolean]>([
  ['counts if it cannot reach the retired store', {}, true],
  ['counts if the retired store has no nodes left', { unreachable: [], nodesOfAp: [] }, true],
  ['does not count while it can reach the retired store', { unreachable: [] }, false],
  ['does not count before it has reported', { unreachable: undefined }, false],
  ['does not count while it is down', { isEuLive: false }, false],
  ['does not count while this store is bootstrapping', { isBootstrapped: false }, false],
  ['is not needed without a retirement', { away: [] }, false],
])('a comparison with a surviving store %s', (_name, situation, counts) => {
  const { comparisons } = afterRetirement(situation);
  expect(comparisons.begin(EU) !== undefined).toBe(counts);
  expect([comparisons.hasNewlyDue(), comparisons.hasNewlyDue()]).toEqual([counts, false]);
});

it.each<[string, Situation, boolean]>([
  ['nothing else happens', {}, true],
  ['the store takes a new id', { id: 'us.b' }, false],
  ['the store is bootstrapped again', { count: 1 }, false],
  ['the store starts to bootstrap', { isBootstrapped: false }, false],
  ['the retired store is back', { isAway: false }, false],
])('sessions stop waiting for a retired store after a comparison, or not, if %s', async (_name, meanwhile, hasAll) => {
  const { comparisons, given } = afterRetirement();
  expect(comparisons.hasAllSurvivingWrites(RETIRED_ID, () => true)).toBe(false);
  const begun = comparisons.begin(EU);
  Object.assign(given, meanwhile);
  await comparisons.onCompared(EU, begun);
  expect(comparisons.hasAllSurvivingWrites(RETIRED_ID, () => true)).toBe(hasAll);
  expect(comparisons.hasAllSurvivingWrites('ap.new' as StoreId, () => true)).toBe(false);
});
