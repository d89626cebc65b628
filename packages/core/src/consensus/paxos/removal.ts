import { hasMarkers } from '../transactions/markers.ts';
import { type Ballot, sameBallot } from './ballot.ts';
import { type Floor, floorNeededToRemove, highestFloor, storedOrFloorState } from './floor.ts';
import { isAbsent, type Proposal, type RegisterState } from './register.ts';

/**
 * The rules for removing the row of a deleted register. A store asks all replicas of the key whether they agree
 * (`agreesToRemove`). Before replying, each replica raises its floor, the ballot up to which it rejects proposals for keys
 * without a row (`floor.ts`). So the replica can never again accept anything older than the tombstone. If all agree, the asking
 * store removes only its own row. Every replica runs these steps independently, so a replica that fails halfway blocks no other.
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
 * `promisedElsewhere`, the highest round that the other replicas had promised when they agreed.
 * For example, replica B promises round 9 and reports the old value, before it gets the tombstone. If this store
 * removed its row and then promised round 9 too, the proposer would see only the deleted value, and build on it.
 */
export function floorAfterRemoval(state: RegisterState, promisedElsewhere: number): Floor {
  return highestFloor([floorNeededToRemove(state), { round: promisedElsewhere, version: 0 }]);
}
