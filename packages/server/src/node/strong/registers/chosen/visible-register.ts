import { MalformedBytes } from '@meridian/core/base/bytes';
import type { RecordKey } from '@meridian/core/base/ids';
import {
  decodeBallots,
  decodeRegister,
  encodeRegister,
  isAbsentInRegister,
  isLastAcceptedChosen,
  isRegisterBytes,
} from '@meridian/core/consensus/codec/register-codec';
import { type Ballot, compareBallots, higherBallot, sameBallot } from '@meridian/core/consensus/paxos/ballot';
import type { Proposal, RegisterState } from '@meridian/core/consensus/paxos/register';
import { mayOmitFromListing } from '@meridian/core/replication/quorums/listing-proof';
import type { ChosenFlag, ChosenFlags } from './chosen-flags.ts';
import { ReturnedValueCache } from './shown-values.ts';

/**
 * Decides which value of a register this node returns when it does not ask other replicas. This applies to eventual reads, including
 * those forwarded by nodes without a replica, and to listings. The node returns the latest value that it knows to be chosen, and never
 * an older one than it has returned before.
 *
 * A register's state has the last proposal that it has `accepted`, and the last one known to be chosen (`committed`).
 * `isHearsay` means that `accepted` was only copied from other replicas after a disk loss, and so is not a Paxos vote.
 * It is cleared once that proposal is known to be chosen.
 */
export class VisibleRegister {
  /** The ballots that this node knows to be chosen, but whose rows do not say so yet. */
  readonly #flags: ChosenFlags;
  readonly #returnedValues = new ReturnedValueCache();

  readonly #floorRound: (key: RecordKey) => number;

  /** `floorRound` returns the highest round among the namespace's deleted keys whose rows this store has removed. */
  constructor(flags: ChosenFlags, floorRound: (key: RecordKey) => number) {
    this.#flags = flags;
    this.#floorRound = floorRound;
  }

  /**
   * Returns the register's state with `committed` set to the chosen proposal that a read may return. `flagBefore` is what the node knew
   * in memory about the key's chosen ballot before it read the row (see `ChosenFlags.isChosen`).
   */
  visibleState(key: RecordKey, state: RegisterState, flagBefore?: ChosenFlag): RegisterState {
    const { accepted, committed } = state;
    if (!accepted || accepted === committed) return state;
    if (this.#flags.isChosen(key, accepted.ballot, flagBefore)) {
      this.#returnedValues.put(key, accepted);
      return { ...state, committed: accepted, isHearsay: false };
    }
    const latest = this.#returnedValues.latest(key, committed);
    if (latest === undefined || latest === committed) return state;
    // The value that was last returned may be from before the key was deleted and its row removed. Ignore it if the row
    // has no chosen value, and this store has removed registers with that round or a higher one.
    if (!committed && latest.ballot.round <= this.#floorRound(key)) return state;
    return withCommitted(state, accepted, latest);
  }

  /** Like `visibleState`, for an encoded row. A row of an eventual namespace is returned unchanged. */
  visibleBytes(key: RecordKey, bytes: Uint8Array): Uint8Array {
    if (!isRegisterBytes(bytes) || (this.#flags.get(key) === undefined && !this.#returnedValues.has(key))) return bytes;
    const state = decodeRegister(bytes);
    const visible = this.visibleState(key, state);
    return visible === state ? bytes : encodeRegister(visible);
  }

  /**
   * Whether a listing may skip this row because it holds a chosen tombstone. The tombstone may be marked as chosen in
   * the row, or only in this node's memory.
   * `mayOmitFromListing` (replication/quorums/listing-proof.ts) explains why skipping is safe.
   */
  isDeleted(key: RecordKey, bytes: Uint8Array): boolean {
    if (!isRegisterBytes(bytes)) return false;
    try {
      if (isLastAcceptedChosen(bytes)) return mayOmitFromListing(bytes);
      return isAbsentInRegister(bytes) && this.#flags.isChosen(key, decodeBallots(bytes).accepted as Ballot);
    } catch (error) {
      // A corrupt row does not count as deleted. The corruption is reported when its value is decoded.
      if (error instanceof MalformedBytes) return false;
      throw error;
    }
  }
}

/**
 * Sets a state's chosen proposal, `committed`. If the database was restored from a backup, that proposal can be later than `accepted`. It
 * then replaces `accepted` too, to keep the state's invariants.
 */
function withCommitted(state: RegisterState, accepted: Proposal, committed: Proposal): RegisterState {
  if (sameBallot(accepted.ballot, committed.ballot)) return { ...state, committed: accepted, isHearsay: false };
  if (compareBallots(accepted.ballot, committed.ballot) > 0) return { ...state, committed };
  const promised = higherBallot(state.promised, committed.ballot);
  return { promised, accepted: committed, committed, isHearsay: false };
}
