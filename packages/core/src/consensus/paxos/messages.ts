// The messages between the proposer and the acceptors of a register. A *question* is a message that expects a reply: prepare and
// accept are the two phases of Paxos, and a query reads without promising anything.
//
// A replica eventually removes the rows of deleted registers, and keeps only its *floor*: an upper bound on their
// ballots and versions. For a key without a row, the replica acts as if it had promised the floor.

import type { StoreId, StoreName } from '../../base/ids.ts';
import type { Ballot } from './ballot.ts';
import type { Home } from './lease-scope.ts';
import type { Proposal, RegisterValue } from './register.ts';

/**
 * A replica's name and its store id, which belongs to one disk. After a disk is replaced, the replica keeps its name but gets a new id,
 * and counts as a different acceptor that has promised nothing.
 */
export interface Member {
  readonly name: StoreName;
  readonly id: StoreId;
}

/**
 * The replicas of the key with their store ids, as known to the proposer. The list keeps the votes of a lost disk out of quorums.
 * Every prepare, accept and query carries it, and an acceptor rejects the message if it knows a different id for one of the
 * replicas. An acceptor learns the new id at the latest when it helps to bootstrap the replacement disk.
 */
export type Members = readonly Member[];

export interface Prepare {
  readonly kind: 'prepare';
  readonly ballot: Ballot;
  readonly members: Members;
}

export interface Accept {
  readonly kind: 'accept';
  readonly ballot: Ballot;
  /** `null` is the value of a register that was never written. */
  readonly value: RegisterValue | null;
  /**
   * A ballot for the replica to promise as it accepts, so that the proposer's next change can skip the prepare phase. It must be higher
   * than `ballot`, and belong to the same proposer.
   */
  readonly next: Ballot | null;
  readonly members: Members;
  /** An earlier ballot that the proposer knows to be chosen. Sending it here saves a separate `PaxosCommit`. */
  readonly chosen: Ballot | null;
  /**
   * Makes this message an *offer*: an accept without a preceding prepare at this replica (`offer.ts`). An offer must be
   * delivered at most once. The proposer takes a rejection as final, so no duplicate may be accepted afterwards.
   */
  readonly base?: OfferBase | undefined;
  /**
   * Spares the write from waiting for read leases that cannot concern it. A lease lets its holder read locally, so
   * writes must wait for the holder. But a lease may cover only the values that certain stores wrote. This field names
   * the store that wrote the value being replaced (its *home*), and the reply then lists only the holders whose leases
   * cover that store. It is `null` for a tombstone or no value.
   * It may be set only if the replaced value is known to be chosen. If it is unset, the reply lists all holders.
   */
  readonly baseHome?: Home | undefined;
}

/**
 * What the proposer assumed when it computed an offer's value. A replica rejects the offer if an assumption may be
 * wrong. For example, the proposer has incremented the value of round 7, but the replica has already accepted round 8.
 */
export interface OfferBase {
  /** The ballot of the proposal that the value builds on, or `null` if the key appeared to have no proposal. */
  readonly ballot: Ballot | null;
  /**
   * If `ballot` is `null`: the highest floor version that the proposer knows. A replica without a value rejects the
   * offer if its own floor version is higher, because the new value might reuse the version of a deleted value.
   */
  readonly floorVersion: number;
  /**
   * A wall-clock time that the proposer treated as past, to expire a value or drop old idempotency keys. A replica
   * rejects the offer if its own clock has not reached this time.
   */
  readonly pastMs: number;
}

export interface Query {
  readonly kind: 'query';
  readonly members: Members;
}

/** Notifies a replica that the proposal with this ballot was chosen. There is no reply. */
export interface PaxosCommit {
  readonly kind: 'commit';
  readonly ballot: Ballot;
}

export type Question = Prepare | Accept | Query;

export interface ReplyWithLeaseHolders {
  /**
   * The stores that may serve an earlier value under a read lease granted by the replying replica. The reply
   * counts toward a quorum only once those stores have accepted the value too (`readers.ts`).
   */
  readonly readers?: readonly StoreId[] | undefined;
}

/** One acceptor's state of a register, as reported to a proposer. */
export interface ReportedState extends ReplyWithLeaseHolders {
  readonly accepted: Proposal | undefined;
  /**
   * Whether the replica only copied `accepted` from other replicas after losing its disk. Such a copy is not a vote, so it does not
   * count toward the majority that makes the proposal chosen (`RegisterState.isHearsay`).
   */
  readonly isHearsay: boolean;
  /**
   * The last ballot that the replica knows to be chosen. If the replica has accepted nothing for the key, it may have removed the key's
   * row after a delete. The field then holds the replica's floor, encoded as a ballot. `null` if there is neither.
   */
  readonly committed: Ballot | null;
  /** The replica's wall-clock time. */
  readonly wallMs: number;
}

export interface Promised extends ReportedState {
  readonly kind: 'promised';
  readonly ballot: Ballot;
}

export interface Accepted extends ReplyWithLeaseHolders {
  readonly kind: 'accepted';
  readonly ballot: Ballot;
  /** The ballot that the replica has promised after accepting. At least `next`, if the accept message requested that promise. */
  readonly promised: Ballot;
}

/**
 * The reply to a prepare or accept whose `ballot` is below the replica's `promised` ballot, or to an offer whose base
 * does not match. If the replica's floor caused the rejection, `promised` is the floor, encoded as a ballot.
 */
export interface Rejected {
  readonly kind: 'refused';
  readonly ballot: Ballot;
  readonly promised: Ballot;
}

/** The reply to a query: the replica's state of the register. */
export interface Held extends ReportedState {
  readonly kind: 'held';
  readonly promised: Ballot;
}

/**
 * A rejection because the proposer's message lists a replica under a different store id than the acceptor knows. That
 * replica's disk was replaced, and either the proposer or the acceptor has not learned of it yet.
 */
export interface StaleMember {
  readonly kind: 'stale-member';
  /** The replica for which the proposer and the acceptor know different store ids. It carries the id that the acceptor knows. */
  readonly member: Member;
}

/** One replica's reply to a question. */
export interface ReplicaReply {
  readonly member: Member;
  /** `undefined` if the question could not be sent, or no reply will come. The replica may still have acted on the question. */
  readonly reply: PaxosReply | undefined;
}

export type PrepareReply = Promised | Rejected | StaleMember;
export type AcceptReply = Accepted | Rejected | StaleMember;
export type QueryReply = Held | StaleMember;
export type PaxosReply = PrepareReply | AcceptReply | QueryReply;
