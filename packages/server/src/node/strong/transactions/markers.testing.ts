import type { ProposerId } from '@meridian/core/consensus/paxos/ballot';
import type { RegisterState, TransactionAttempt } from '@meridian/core/consensus/paxos/register';
import { writtenValue } from '../registers/registers.testing.ts';

const proposer = 'us-1.aaaa/a' as ProposerId;
export const ATTEMPT: TransactionAttempt = { id: 'attempt', proposer, keys: ['a', 'b'], rounds: [5, 5] };
export const CLEAN = writtenValue(1);
export const WITH_INTENT = {
  ...CLEAN,
  markers: { intent: { attempt: ATTEMPT, next: writtenValue(2) }, commitMarkers: [] },
};
export const WITH_COMMIT_MARKER = { ...CLEAN, markers: { intent: undefined, commitMarkers: [ATTEMPT] } };

/** A register in which this value was chosen, by default in the round of `ATTEMPT`. */
export function chosenState(value = CLEAN, round = 5): RegisterState {
  const chosen = { ballot: { round, proposer }, value };
  return { promised: chosen.ballot, accepted: chosen, committed: chosen, isHearsay: false };
}
