import { hasTraces } from '../transactions/traces.ts';
import { type Ballot, sameBallot } from './ballot.ts';
import { isAbsent, type Proposal, type RegisterState } from './register.ts';

/**
 * The rules for removing the row of a deleted register. A store asks all replicas of the key whether they agree (`agreesToRemove`).
 * Before it answers, each replica raises its floor, the ballot up to which it refuses proposals for keys without a row (`floor.ts`). So
 * it can never again accept anything older than the tombstone. If all agree, the asking store removes its own row only. Every replica
 * runs these steps for itself, so one that fails half-way blocks no other.
 */

/** The register's tombstone, if it is ready for removal: it is known to be chosen, has no traces, and nothing was accepted since. */
export function removableProposal(state: RegisterState): Proposal | undefined {
  const { accepted, committed } = state;
  return accepted && accepted === committed && isAbsent(accepted.value) && !hasTraces(accepted.value)
    ? accepted
    : undefined;
}

/**
 * Whether a replica agrees to the removal of a tombstone. It agrees in two cases:
 * - It holds that tombstone, and knows it to be chosen.
 * - It has accepted nothing for the key, and its row has no note of a value that it may have missed.
 *
 * A majority is not enough for a removal, because one replica with an older value would bring that value back.
 */
export function agreesToRemove(state: RegisterState | undefined, tombstone: Ballot): boolean {
  if (!state?.accepted) return state?.missed === undefined;
  return state.accepted === state.committed && sameBallot(state.accepted.ballot, tombstone);
}
