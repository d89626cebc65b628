import { hasMarkers } from '../transactions/markers.ts';
import { type Ballot, sameBallot } from './ballot.ts';
import { type Floor, floorNeededToRemove, highestFloor, storedOrFloorState } from './floor.ts';
import { isAbsent, type Proposal, type RegisterState } from './register.ts';

/**
 * The rules for removing the row of a deleted register, without letting its old value come back. Each replica runs
 * these steps independently, so a replica that fails halfway blocks no other:
 * 1. It finds a tombstone that is ready for removal, and asks all replicas of the key to agree.
 * 2. Each replica raises its *floor* before it replies. The floor is the ballot up to which a store rejects proposals
 *    for keys without a row (`floor.ts`). So the replica can never again accept anything older than the tombstone.
 * 3. If all agree, the asking replica raises its own floor (`floorAfterRemoval`), and removes only its own row.
 * See "Removing deleted keys" in docs/internals/registers.md.
 */

/**
 * The register's tombstone, if it is ready for removal: it is known to be chosen, nothing was accepted since, and it
 * has no transaction markers (an intent or commit markers).
 */
export function removableProposal(state: RegisterState): Proposal | undefined {
  const { accepted, committed } = state;
  return accepted && accepted === committed && isAbsent(accepted.value) && !hasMarkers(accepted.value)
    ? accepted
    : undefined;
}

/**
 * Whether a replica agrees to the removal of a tombstone. It agrees in two cases:
 * - It holds that tombstone, and knows it to be chosen.
 * - It has accepted nothing for the key, and does not suspect that it has missed a chosen value (`missed`).
 * A majority is not enough for a removal, because one replica with an older value would resurrect that value.
 */
export function agreesToRemove(state: RegisterState | undefined, tombstone: Ballot): boolean {
  if (!state?.accepted) return state?.missed === undefined;
  return state.accepted === state.committed && sameBallot(state.accepted.ballot, tombstone);
}

/** What a replica reports when it agrees: the highest round that it may have promised for the key. */
export function promisedRoundOf(state: RegisterState | undefined, floor: Floor): number {
  return storedOrFloorState(floor, state).promised.round;
}

/**
 * The floor that a store must reach when it removes a row. It covers the row's own round and version, and also
 * `promisedElsewhere`, the highest round that the other replicas had promised when they agreed. Without that round:
 * 1. Replica A promises round 9 to a proposer, and replies with the key's old value.
 * 2. A then receives the tombstone, of round 8, and agrees to its removal. B removes its row, with a floor of 8.
 * 3. The proposer's request reaches B late. B promises round 9, and replies that it has no value.
 * The proposer has a majority of replies, none with the tombstone, and revives the old value. With a floor of 9, B
 * rejects the request instead.
 */
export function floorAfterRemoval(state: RegisterState, promisedElsewhere: number): Floor {
  return highestFloor([floorNeededToRemove(state), { round: promisedElsewhere, version: 0 }]);
}
