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
import { ReturnedValueCache } from './returned-value-cache.ts';

/**
 * Decides which value of a register this node returns without asking other replicas: for eventual reads, also forwarded
 * ones, and for listings. It returns the latest value that it knows to be chosen, and never an older one than it has
 * returned before.
 *
 * A register's row holds the last `accepted` proposal, and the last one marked as chosen (`committed`). The mark is
 * written late, so the node also consults two things in memory:
 * - `#flags`: the ballots that are known to be chosen, but not yet marked in their rows.
 * - `#returnedValues`: the values that were returned because of such a flag. Say that the row has `committed` 1 and
 *   `accepted` 2, and a read returns 2 because it is flagged. If proposal 3 then overwrites `accepted`, the row has
 *   only 1 and 3, but reads must still return 2.
 */
export class VisibleRegister {
  readonly #flags: ChosenFlags;
  readonly #returnedValues = new ReturnedValueCache();

  readonly #floorRound: (key: RecordKey) => number;

  /** `floorRound` returns an upper bound on the ballot rounds of the rows garbage-collected in the key's namespace. */
  constructor(flags: ChosenFlags, floorRound: (key: RecordKey) => number) {
    this.#flags = flags;
    this.#floorRound = floorRound;
  }

  /**
   * Returns `state` with `committed` set to the proposal that a read may return. `flagBefore` is the key's flag from
   * before the caller read the row. It is needed because a flag leaves memory once it is written: if that happens just
   * after the row was read, neither `state` nor `#flags` has it.
   */
  visibleState(key: RecordKey, state: RegisterState, flagBefore?: ChosenFlag): RegisterState {
    const { accepted, committed } = state;
    if (!accepted || accepted === committed) return state;
    if (this.#flags.isChosen(key, accepted.ballot, flagBefore)) {
      this.#returnedValues.put(key, accepted);
      // `isHearsay` marks an `accepted` that was only copied from other replicas. That is moot once it is chosen.
      return { ...state, committed: accepted, isHearsay: false };
    }
    const latest = this.#returnedValues.latest(key, committed);
    if (latest === undefined || latest === committed) return state;
    // `latest` is from `#returnedValues`, and may predate a delete of the key. That is possible if the row has no
    // chosen value, as when it was garbage-collected and created again, and `latest` is old enough to be among the
    // collected rows. Returning it could revive a deleted value.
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
   * Whether a listing may skip this row, because it holds a tombstone that is marked or flagged as chosen.
   * replication/quorums/listing-proof.ts explains why skipping is safe.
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
 * Sets a state's chosen proposal. If the database was restored from a backup, the row can be older than that proposal.
 * `accepted` and `promised` are then raised too, because neither may be below `committed`.
 */
function withCommitted(state: RegisterState, accepted: Proposal, committed: Proposal): RegisterState {
  if (sameBallot(accepted.ballot, committed.ballot)) return { ...state, committed: accepted, isHearsay: false };
  if (compareBallots(accepted.ballot, committed.ballot) > 0) return { ...state, committed };
  const promised = higherBallot(state.promised, committed.ballot);
  return { promised, accepted: committed, committed, isHearsay: false };
}
