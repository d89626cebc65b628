import { SETTLED } from '@meridian/core/replication/quorums/session';
import { describe, expect, it } from 'vitest';
import { manualClock, stub } from '../store/context.testing.ts';
import { SettledWrites } from './settled-writes.ts';

const vector = (entries: Record<string, number>) => new Map(Object.entries(entries)) as never;
const SESSION = { 'us.1': 5, 'eu.1': 5 };
const USUAL = { isShared: false, isPeerShared: false, hasSeveral: true, apHas: 5, deliveredTo: 0 };

/** What a value stores of `SESSION` at each of these times. Only the store ap may lack the writes of eu. */
function storedAt(timesMs: readonly number[], situation: Partial<typeof USUAL>) {
  const { deliveredTo, isShared, isPeerShared, hasSeveral, apHas } = { ...USUAL, ...situation };
  const eu = { storeId: 'eu.1', sequence: 5, claims: vector({ 'us.1': 5 }), isStoreShared: isPeerShared, deliveredTo };
  const ap = { storeId: 'ap.1', sequence: 1, deliveredTo: 0, claims: vector({ 'us.1': 5, 'eu.1': apHas }) };
  const clock = manualClock();
  const settled = new SettledWrites(
    stub({
      clock,
      appliedSequences: { claimsIncludingOwn: () => vector(SESSION) },
      catalog: { hasRegionOfSeveralStores: hasSeveral },
      peers: { all: () => [eu, ap] as never, otherStores: () => Object.entries({ eu: [eu], ap: [ap] }) as never },
      store: isShared ? { shared: {} } : {},
    }),
    () => 0 as never,
  );
  return timesMs.map((ms) => {
    clock.nowMs = ms;
    return Object.fromEntries(settled.sessionToStore(vector(SESSION)));
  });
}

describe('a value stores of its session', () => {
  it.each([
    ['only a mark if all stores have its writes', {}, { [SETTLED]: 1 }],
    ['the writes that a store lacks', { apHas: 4 }, { 'eu.1': 5, [SETTLED]: 1 }],
    ['no writes that their store has delivered', { apHas: 4, deliveredTo: 5 }, { [SETTLED]: 1 }],
    ['everything with one store per region', { hasSeveral: false }, SESSION],
  ])('%s', (_name, situation, expected) => {
    expect(storedAt([0], situation)).toEqual([expected]);
  });

  it.each([{ isShared: true }, { isPeerShared: true }])('the writes that a cache may lack: %o', (situation) => {
    expect(storedAt([0, 2_400, 3_000], situation)).toEqual([SESSION, SESSION, { [SETTLED]: 1 }]);
  });
});
