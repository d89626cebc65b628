import { expect, it } from 'vitest';
import type { ReservedBallot } from './cache-entry.ts';
import { ballot, holding, MEMBERS, P, value } from './register.testing.ts';
import {
  chosenBaseBallot,
  readValueFromPromises,
  reservedBallotFromCache,
  transactionStartValue,
  withStoreAcceptingLast,
} from './reserved-ballot.ts';

const proposal = { ballot: ballot(1), value: value(1, { expiresAtMs: 100 }) };
const cached = reservedBallotFromCache({ ballot: ballot(2), proposal, members: MEMBERS });
const promisedAt = (...clocks: number[]): ReservedBallot => ({
  ...cached,
  promises: clocks.map((wallMs) => ({ ...holding(proposal, { wallMs }), kind: 'promised', ballot: ballot(2) })),
});

it('stands for a read only if promises prove that the value is chosen and alive', () => {
  const unsettled = { ...promisedAt(0, 0), isSettled: false };
  expect(readValueFromPromises(promisedAt(99, 100))).toBe(proposal.value);
  for (const unproven of [cached, unsettled, promisedAt(100, 100)])
    expect(readValueFromPromises(unproven)).toBeUndefined();
  expect([cached, unsettled].map(chosenBaseBallot)).toEqual([ballot(1), null]);
});

it("expires the value by the replicas' clocks, and not by the proposer's", () => {
  expect(transactionStartValue(promisedAt(99, 99), undefined, P, 500)).toBe(proposal.value);
  expect(transactionStartValue(promisedAt(100, 100), undefined, P, 0).body).toBeNull();
});

it('a cached ballot is offered to the other replicas first, if the store is one of several', () => {
  const nearOf = (store: string, members = MEMBERS) =>
    withStoreAcceptingLast(store as never, reservedBallotFromCache({ ballot: ballot(2), proposal, members })).offer
      ?.near;
  expect([nearOf('a'), nearOf('other'), nearOf('a', MEMBERS.slice(0, 1))]).toEqual([
    [MEMBERS[0]],
    undefined,
    undefined,
  ]);
});
