import { describe, expect, it } from 'vitest';
import type { StoreName } from '../../base/ids.ts';
import { placeholderTombstone } from '../transactions/markers.ts';
import { awaitedReaders, homeStoreOf, isSameScope, type LeaseScope } from './lease-scope.ts';
import { baseHomeOf } from './proposal-rounds.ts';
import { A, B, C, proposal, value } from './register.testing.ts';
import type { RegisterValue } from './register.ts';

const withIntent = (stored: RegisterValue, next: RegisterValue | undefined): RegisterValue => ({
  ...stored,
  markers: { intent: { attempt: {} as never, next }, commitMarkers: [] },
});
const OF_A = value(1, { writer: A });
const stores = (...names: string[]) => names as StoreName[];

it.each([
  ['a value is its writer', OF_A, 'a'],
  ['a missing row is nowhere', undefined, null],
  ['a tombstone is nowhere', { ...OF_A, body: null }, null],
  ['a value with an intent to write is the writer of that', withIntent(OF_A, value(2, { writer: B })), 'b'],
  ['a new key with an intent is the writer of that', withIntent(placeholderTombstone(0), value(2, { writer: B })), 'b'],
  ['a value with an intent to delete is nowhere', withIntent(OF_A, value(2, { body: null })), null],
  ['a value that a transaction only reads stays', withIntent(OF_A, undefined), 'a'],
])('the home of %s', (_what, stored, home) => {
  expect(homeStoreOf(stored)).toBe(home);
});

describe('a proposal', () => {
  const readers = [
    { id: A, scope: stores('a', 'neighbour') },
    { id: B, scope: stores('b') },
    { id: C, scope: 'all' as const },
  ];

  it.each([
    ['a', [A, C]],
    ['neighbour', [A, C]],
    ['a store without a lease', [C]],
    [null, [C]],
    [undefined, [A, B, C]],
  ])('whose base has the home %s waits for %j', (home, awaited) => {
    expect(awaitedReaders(readers, home as StoreName)).toEqual(awaited);
  });

  it('tells the home of its base only if that is known to be chosen, and the namespace needs it', () => {
    const told = (sendsBaseHome: boolean, isSettled: boolean) =>
      baseHomeOf({ sendsBaseHome } as never, proposal(1), isSettled);
    expect([told(true, true), told(true, false), told(false, true)]).toEqual(['p', undefined, undefined]);
  });
});

it.each<[LeaseScope, LeaseScope, boolean]>([
  ['all', 'all', true],
  [stores('a', 'b'), stores('b', 'a'), true],
  [stores('a'), stores('a', 'b'), false],
  [stores('a'), stores('b'), false],
  [stores('a'), 'all', false],
])('the scopes %j and %j are the same: %s', (one, other, isSame) => {
  expect([isSameScope(one, other), isSameScope(other, one)]).toEqual([isSame, isSame]);
});
