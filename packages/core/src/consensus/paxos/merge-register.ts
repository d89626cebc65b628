// Merges a register (the Paxos state of a strong key) that arrives through replication, repair or a bootstrap.
//
// The merge must not resurrect a deleted key. A store eventually removes the rows of deleted registers, and keeps only
// a *floor*: an upper bound on their ballots. Say that the floor is round 10, this store has no value for the key, and
// a chosen value of round 5 arrives. It may have been deleted since, or be current and have been missed by this store.
// So the value is not merged. Its ballot is recorded as `missed`, and a later quorum read finds out which is the case.

import type { RecordKey } from '../../base/ids.ts';
import { decodeRegister, encodeRegister } from '../codec/register-codec.ts';
import { mergeForRecovery, mergeRespectingPromises } from './acceptor.ts';
import { type Floor, isBelowFloor, mayReviveRemovedValue, storedOrFloorState, withMissedBallot } from './floor.ts';
import type { RegisterState } from './register.ts';
import { assertValidTransition } from './register-invariants.ts';

/** Marks a register's accepted value as chosen, if the node knows this in memory but the stored row does not record it yet. */
export type MarkIfKnownChosen = (key: RecordKey, state: RegisterState) => RegisterState;

/**
 * Merges another replica's row into the local row. Returns the new bytes, or `undefined` if nothing changes.
 * @param isBootstrap takes the highest ballots regardless of this store's promises, because the store must recover
 *   whatever its lost disk may have accepted
 * @param skipsFloorCheck merges values at or below the floor too, as for a bootstrap or the repair of a corrupt row
 */
export function mergeRegister(
  key: RecordKey,
  stored: Uint8Array | undefined,
  incoming: Uint8Array,
  isBootstrap: boolean,
  addChosen: MarkIfKnownChosen,
  floor: Floor,
  skipsFloorCheck: boolean,
): Uint8Array | undefined {
  // First mark the local value as chosen, if the node so far knows this only in memory. Otherwise an incoming proposal
  // that is never chosen could overwrite the value, and the row would lose the latest chosen value.
  const local = stored && addChosen(key, decodeRegister(stored));
  const incomingState = decodeRegister(incoming);
  const startState = storedOrFloorState(floor, local);
  if (!skipsFloorCheck && isBelowFloor(floor, local, incomingState)) {
    const stateWithMissed = withMissedBallot(startState, incomingState);
    return stateWithMissed && encodeRegister(stateWithMissed);
  }
  const merge = isBootstrap ? mergeForRecovery : mergeRespectingPromises;
  // A row can have both a pending proposal above the floor, and a chosen value (`committed`) at or below it, which may
  // have been deleted. The row is then merged without the chosen value.
  const mayReviveDeleted = !skipsFloorCheck && mayReviveRemovedValue(floor, local, incomingState);
  const merged = merge(startState, mayReviveDeleted ? { ...incomingState, committed: undefined } : incomingState);
  const stateWithMissed =
    mayReviveDeleted && !merged.state.accepted ? withMissedBallot(merged.state, incomingState) : undefined;
  if (!merged.changed && !stateWithMissed) return undefined;
  const state = stateWithMissed ?? merged.state;
  assertValidTransition(local, state);
  return encodeRegister(state);
}
