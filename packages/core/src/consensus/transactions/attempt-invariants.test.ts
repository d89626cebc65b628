import { expect, it } from 'vitest';
import { ballot, P, value } from '../paxos/register.testing.ts';
import { assertProposable } from './attempt-invariants.ts';
import { NO_MARKERS, withMarkers } from './markers.ts';

const ATTEMPT = { id: 'attempt', proposer: P, keys: ['a'], rounds: [1] };
const SOUND = { ballots: [ballot(1)], before: { a: value(1) }, next: value(2) };

it.each([
  ['lacks a ballot', 2, { ballots: [] }],
  ['has read a key that it does not list', 2, { before: { a: value(1), b: value(1) } }],
  ['uses another ballot than it lists', 1, { ballots: [ballot(2)] }],
  [
    'builds on an intent',
    3,
    { before: { a: withMarkers(value(1), { ...NO_MARKERS, intent: { attempt: ATTEMPT, next: undefined } }) } },
  ],
  ['drops a commit marker', 5, { before: { a: withMarkers(value(1), { ...NO_MARKERS, commitMarkers: [ATTEMPT] }) } }],
  ['keeps the version', 7, { next: value(1) }],
])('stops an attempt that %s, by rule %i', (_what, rule, changes) => {
  const { ballots, before, next } = { ...SOUND, ...changes };
  expect(() => assertProposable(ATTEMPT, ballots, new Map(Object.entries(before)), new Map([['a', next]]))).toThrow(
    `rule ${rule} `,
  );
});
