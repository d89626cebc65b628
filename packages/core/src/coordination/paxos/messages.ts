import type { StoreId, StoreName } from '../../ids.ts';
import type { Ballot } from './ballot.ts';
import type { Proposal, RegisterValue } from './register.ts';

/** A replica with the id of its disk. The same name with another id is another acceptor, which has promised nothing. */
export interface Member {
  readonly name: StoreName;
  readonly id: StoreId;
}

/**
 * The replicas of the key, as the proposer knows them. Every question names them, and a replica that knows a newer id of one of
 * them refuses the question. So the promises and acceptances of a store that lost its disk count in no quorum with a replica from
 * which the store was filled again (`recover`).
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
  readonly value: RegisterValue | null;
  /** The replica promises this ballot together with the acceptance, so that the next change needs one round. Above `ballot`, of the same proposer. */
  readonly next: Ballot | null;
  readonly members: Members;
  /** A ballot that the proposer knows to be chosen. */
  readonly chosen: Ballot | null;
}

export interface Query {
  readonly kind: 'query';
  readonly members: Members;
}

/** Says which ballot was chosen. Nobody waits for an answer. */
export interface Commit {
  readonly kind: 'commit';
  readonly ballot: Ballot;
}

export type Question = Prepare | Accept | Query;

export interface Fenced {
  /** The replicas that may read the register alone, because this one has granted them a lease: see `readers.ts`. */
  readonly readers?: readonly StoreId[] | undefined;
}

/** What one acceptor holds of a register, as it reports to a proposer. */
export interface Holding extends Fenced {
  readonly accepted: Proposal | undefined;
  /** See `RegisterState`: the replica did not accept `accepted` itself. */
  readonly isHearsay: boolean;
  /** The last ballot that the replica knows to be chosen. If it has accepted nothing, its floor (`floorBallot`), unless that is 0. */
  readonly committed: Ballot | null;
  /** The time by the replica's clock. */
  readonly wallMs: number;
}

export interface Promised extends Holding {
  readonly kind: 'promised';
  readonly ballot: Ballot;
}

export interface Accepted extends Fenced {
  readonly kind: 'accepted';
  readonly ballot: Ballot;
  /** The ballot that is promised now: the `next` of the question, or a higher one. */
  readonly promised: Ballot;
}

/** The replica has promised a higher ballot. */
export interface Refused {
  readonly kind: 'refused';
  readonly ballot: Ballot;
  readonly promised: Ballot;
}

export interface Held extends Holding {
  readonly kind: 'held';
  readonly promised: Ballot;
}

/** The question names a replica by another id than this replica knows. One of the two is out of date. */
export interface StaleMember {
  readonly kind: 'stale-member';
  /** The member with the id that this replica knows. */
  readonly member: Member;
}

/** The answer of one replica to a question. */
export interface Answer {
  readonly member: Member;
  /** `undefined` where the question could not be sent, or no reply will come. The replica may have done what was asked all the same. */
  readonly reply: Reply | undefined;
}

export type PrepareReply = Promised | Refused | StaleMember;
export type AcceptReply = Accepted | Refused | StaleMember;
export type QueryReply = Held | StaleMember;
export type Reply = PrepareReply | AcceptReply | QueryReply;
