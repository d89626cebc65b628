// The rules that keep a deleted strong key from coming back after its row is garbage-collected. In a register's Paxos
// state, `accepted` is the last accepted proposal, and `committed` is the last one known to be chosen.

import { hasMarkers } from '../transactions/markers.ts';
import { type Ballot, compareBallots, type ProposerId } from './ballot.ts';
import { EMPTY_REGISTER, isAbsent, type RegisterState } from './register.ts';

/**
 * A store eventually removes the rows of deleted registers. The *floor* is all that it remembers of them, for each namespace: an upper
 * bound on the rounds that they had promised, and on their versions. For a key without a row, the store acts as if it had promised
 * every ballot up to the floor. So a delayed proposal cannot revive a removed value, and versions are never reused.
 */
export interface Floor {
  readonly round: number;
  readonly version: number;
}

/** The floor of a namespace from which no register was removed. */
export const NO_FLOOR: Floor = { round: 0, version: 0 };

/**
 * Marks a ballot as an encoded `Floor`: its proposer id is this character followed by the floor's version. The character sorts after all
 * real proposer ids, so that the encoded ballot is the highest of its round.
 */
const FLOOR_PROPOSER = '~';

/** Encodes a floor (the bound on removed registers) as a ballot, so that replicas can promise and report it like any other ballot. */
export function floorBallot({ round, version }: Floor): Ballot {
  return { round, proposer: `${FLOOR_PROPOSER}${version}` as ProposerId };
}

/** Decodes a ballot made by `floorBallot`. Returns `NO_FLOOR` for any other ballot. */
export function decodeFloor(ballot: Ballot | null): Floor {
  if (!ballot?.proposer.startsWith(FLOOR_PROPOSER)) return NO_FLOOR;
  return { round: ballot.round, version: Number(ballot.proposer.slice(FLOOR_PROPOSER.length)) };
}

export function highestFloor(floors: readonly Floor[]): Floor {
  return floors.reduce((one, other) => {
    return { round: Math.max(one.round, other.round), version: Math.max(one.version, other.version) };
  }, NO_FLOOR);
}

/**
 * The state from which an acceptor decides. For a key without a row, it is an empty state that has promised `floor`, an upper bound on
 * the ballots of removed registers.
 *
 * An existing row is returned unchanged, because it passed the floor when it was created. The removal of other keys may have raised the
 * floor since, and must not make a running proposal for this key fail.
 */
export function storedOrFloorState(floor: Floor, localState: RegisterState | undefined): RegisterState {
  if (localState || floor.round === 0) return localState ?? EMPTY_REGISTER;
  return { ...EMPTY_REGISTER, promised: floorBallot(floor) };
}

/**
 * Raises the promise of a row without a value to the floor. Suppose that the row has only promised round 3, and the
 * other replicas remove a tombstone of round 10. A delayed proposal of round 5 would still be accepted here, and revive
 * the key. So a replica must store the result before it agrees to the removal.
 * Returns `undefined` if there is no row, if the row has accepted a value, or if its promise is high enough.
 */
export function raisePromiseToFloor(state: RegisterState | undefined, floor: Floor): RegisterState | undefined {
  if (!state || state.accepted || compareBallots(state.promised, floorBallot(floor)) >= 0) return undefined;
  return { ...state, promised: floorBallot(floor) };
}

/**
 * Whether merging a row from another replica could resurrect a deleted value. This is possible if this store has
 * accepted nothing for the key, and the row's ballot is at or below `floor`, an upper bound on the ballots of registers
 * removed here. The row may equally hold a current value that this store missed. So the caller only records the row's
 * ballot (`withMissedBallot`), and a later quorum read determines which case applies.
 */
export function isBelowFloor(floor: Floor, localState: RegisterState | undefined, incoming: RegisterState): boolean {
  if (floor.round === 0 || localState?.accepted || !incoming.accepted) return false;
  return compareBallots(incoming.accepted.ballot, floorBallot(floor)) <= 0;
}

/**
 * Whether the chosen value in another replica's row may have been deleted and removed at this store. For example, the
 * floor is round 10, and a delayed row has a chosen value of round 5 and a pending proposal of round 12. The proposal
 * is above the floor, so the row is merged. But until round 12 is known to be chosen, eventual reads and watchers would
 * see the value of round 5. The same applies if the pending proposal is in the local row.
 */
export function mayReviveRemovedValue(
  floor: Floor,
  localState: RegisterState | undefined,
  { committed }: RegisterState,
): boolean {
  if (floor.round === 0 || localState?.committed || !committed) return false;
  // If this store still has this value or an earlier one, it has not agreed to a removal since.
  if (localState?.accepted && compareBallots(localState.accepted.ballot, committed.ballot) <= 0) return false;
  return compareBallots(committed.ballot, floorBallot(floor)) <= 0;
}

/**
 * Records in `state` that this replica may have missed a value that another replica knows to be chosen
 * (`RegisterState.missed`). Returns `undefined` if the other replica has no chosen value or only a
 * tombstone, or if that ballot or a later one is already recorded.
 */
export function withMissedBallot(state: RegisterState, { committed }: RegisterState): RegisterState | undefined {
  // A missed tombstone need not be recorded, because a key without a value is absent anyway. The exception is a
  // tombstone with markers: a transaction's provisional write, or the proof of its commit.
  if (!committed || (isAbsent(committed.value) && !hasMarkers(committed.value))) return undefined;
  if (state.missed && compareBallots(state.missed, committed.ballot) >= 0) return undefined;
  return { ...state, missed: committed.ballot };
}

/** The round and version that a store's `Floor` must reach before the store may remove this register's row. */
export function floorNeededToRemove({ promised, accepted }: RegisterState): Floor {
  return { round: promised.round, version: accepted?.value?.version ?? 0 };
}
