// Merges a register (the Paxos state of a strong key) that arrives through replication, repair or a bootstrap.

import type { RecordKey } from '../../base/ids.ts';
import { decodeRegister, encodeRegister } from '../codec/register-codec.ts';
import { mergeForRecovery, mergeRespectingPromises } from './acceptor.ts';
import { type Floor, isBelowFloor, mayReviveRemovedValue, storedOrFloorState, withMissedBallot } from './floor.ts';
import type { RegisterState } from './register.ts';
import { assertValidTransition } from './register-invariants.ts';

/** Marks a register's accepted value as chosen, if the node knows this in memory but the stored row does not record it yet. */
export type MarkIfKnownChosen = (key: RecordKey, state: RegisterState) => RegisterState;

/**
 * Merges another replica's row of a register into the local row. Returns the new bytes, or `undefined` if nothing changes.
 * Normally the merge respects this store's promises (`mergeRespectingPromises`). While the store is bootstrapping to
 * replace a lost disk (`isBootstrap`), the merge takes the highest ballots regardless of promises (`mergeForRecovery`).
 * A row that could resurrect a deleted and removed value is not merged. Only its ballot is recorded, for a later
 * quorum read. A bootstrap or the repair of a corrupt row skips this check (`skipsFloorCheck`).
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
  // `floor` is an upper bound on the ballots of the deleted registers that this store has removed. An incoming value at
  // or below it may be a deleted value, or a current one that this store has missed.
  if (!skipsFloorCheck && isBelowFloor(floor, local, incomingState)) {
    const stateWithMissed = withMissedBallot(startState, incomingState);
    return stateWithMissed && encodeRegister(stateWithMissed);
  }
  const merge = isBootstrap ? mergeForRecovery : mergeRespectingPromises;
  // A row can have a pending proposal above the floor, and an older chosen value (`committed`) that was since deleted
  // and removed here. The row is then merged without that chosen value.
  const mayReviveDeleted = !skipsFloorCheck && mayReviveRemovedValue(floor, local, incomingState);
  const merged = merge(startState, mayReviveDeleted ? { ...incomingState, committed: undefined } : incomingState);
  const stateWithMissed =
    mayReviveDeleted && !merged.state.accepted ? withMissedBallot(merged.state, incomingState) : undefined;
  if (!merged.changed && !stateWithMissed) return undefined;
  const state = stateWithMissed ?? merged.state;
  assertValidTransition(local, state);
  return encodeRegister(state);
}
