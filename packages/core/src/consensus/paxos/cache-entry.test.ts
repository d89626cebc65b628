import { expect, it } from 'vitest';
import { type BallotCacheEntry, canSkipPrepare, isKeyKnownNotRemoved } from './cache-entry.ts';
import { applied, B, ballot, MEMBERS, P, Q, value } from './register.testing.ts';
import type { RegisterValue } from './register.ts';

const entryOf = (changes: Partial<RegisterValue> = {}): BallotCacheEntry => ({
  ballot: ballot(2),
  proposal: { ballot: ballot(1), value: value(1, changes) },
  members: MEMBERS,
});
const withOldKeys = (length: number) =>
  entryOf({ requests: Array.from({ length }, (_none, at) => applied(`${at}`, at)) });

it.each<[string, boolean, BallotCacheEntry]>([
  ['a few outdated idempotency keys', true, withOldKeys(64)],
  ['many of them', false, withOldKeys(65)],
  ['a TTL', false, entryOf({ expiresAtMs: 2e12 })],
  ["another proposer's ballot", false, { ...entryOf(), ballot: ballot(2, Q) }],
  ['a ballot that is not below the next', false, { ...entryOf(), ballot: ballot(3) }],
  ['the promises of other disks', false, { ...entryOf(), members: MEMBERS.map(({ name }) => ({ name, id: B })) }],
])('with %s, a change may skip the prepare phase: %s', (_what, maySkip, entry) => {
  expect(canSkipPrepare(entry, P, MEMBERS, 3, 1e12)).toBe(maySkip);
});

it('is sure of the row only while the value lives and no higher ballot was promised', () => {
  expect([2, 3].map((round) => isKeyKnownNotRemoved(entryOf(), round))).toEqual([true, false]);
  expect(isKeyKnownNotRemoved(entryOf({ body: null }), 2)).toBe(false);
});
