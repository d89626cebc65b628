import { type NamespaceId, recordKey } from '@meridian/core/base/ids';
import type { ProposerId } from '@meridian/core/consensus/paxos/ballot';
import { expect, it } from 'vitest';
import { RivalWrites } from './rival-writes.ts';

const KEY = recordKey('shop.1' as NamespaceId, 'key');
const ballotOf = (round: number) => ({ round, proposer: 'eu.1/1' as ProposerId });

it.each([
  ['no winner is known', undefined, [true, false]],
  ['the winner had ended before the request began', { round: 6, atMs: 990 }, [true, true]],
  ['the winner has ended later', { round: 6, atMs: 1_050 }, [false, false]],
  ['only an earlier ballot is known to be chosen', { round: 4, atMs: 990 }, [true, false]],
])('tells whether an offer and a cached ballot were only outdated if %s', (_title, winner, excuses) => {
  const winners = new RivalWrites();
  if (winner) winners.onChosen(KEY, ballotOf(winner.round), winner.atMs);
  expect([winners.wasOfferOnlyStale(KEY, 1_000), winners.wasCachedBallotOnlyStale(KEY, 1_000, ballotOf(5))]).toEqual(
    excuses,
  );
});

it('takes only the ballot of a notice for chosen', () => {
  const winners = new RivalWrites();
  expect(winners.hasWon(KEY, ballotOf(5))).toBe(false);
  winners.onChosen(KEY, ballotOf(5), 0);
  expect([4, 5, 6].map((round) => winners.hasWon(KEY, ballotOf(round)))).toEqual([false, true, false]);
});
