import type { StoreId } from '../../ids.ts';
import { type Ballot, compareBallots, sameBallot } from './ballot.ts';
import type { AcceptReply, Fenced, Member, QueryReply, Reply } from './messages.ts';
import type { Phase } from './operation.ts';
import { isOpen, replyAt, type Tally } from './tally.ts';

/**
 * What proposers do about leases (docs/internals/registers.md). A reader answers reads from its own row, so a proposal counts as chosen only
 * once no reader can answer with an older one. Proposers obey what acceptors report, and never look at the settings of a namespace.
 */

/** A lease that holds up an operation. */
export interface OpenLease {
  readonly grantor: Member;
  readonly reader: StoreId;
}

const NONE: readonly never[] = [];

export function withReaders(reply: Reply | undefined, readers: readonly StoreId[] | undefined): Reply | undefined {
  return !readers || !reply || reply.kind === 'refused' || reply.kind === 'stale-member'
    ? reply
    : { ...reply, readers };
}

/** Whether all readers that the reply names have accepted the ballot, or a later one. Only then does it count for that ballot. */
export function isFenced({ readers }: Fenced, ballot: Ballot, replies: Tally<Reply>, earlier?: Tally<Reply>): boolean {
  return (
    !readers || readers.every((id) => isInformed(replies, id, ballot) || (earlier && isInformed(earlier, id, ballot)))
  );
}

function isInformed(replies: Tally<Reply>, reader: StoreId, ballot: Ballot): boolean {
  const reply = replyAt(replies, placeOf(replies, reader));
  if (reply?.kind === 'accepted') return sameBallot(reply.ballot, ballot);
  if (reply?.kind !== 'held' && reply?.kind !== 'promised') return false;
  return reply.accepted !== undefined && compareBallots(reply.accepted.ballot, ballot) >= 0;
}

function placeOf({ members }: Tally<Reply>, reader: StoreId): number {
  return members.findIndex(({ id }) => id === reader);
}

/** Whether the reply may yet count. If a reader has refused the ballot, only a higher one can reach it. */
export function mayCount(reply: AcceptReply, accepts: Tally<AcceptReply>): boolean {
  return reply.kind === 'accepted' && !reply.readers?.some((id) => hasRefused(accepts, id));
}

function hasRefused(accepts: Tally<AcceptReply>, reader: StoreId): boolean {
  return replyAt(accepts, placeOf(accepts, reader))?.kind === 'refused';
}

/** The leases of readers from which no acceptance will come. The operation can go on once their grantors say that they are over. */
export function openLeases(phase: Phase): readonly OpenLease[] {
  if (phase.kind !== 'accept' && phase.kind !== 'settle') return NONE;
  const { accepts, proposal } = phase;
  const queries = phase.kind === 'settle' ? phase.queries : undefined;
  const isLost = (id: StoreId): boolean =>
    !isOpen(accepts, placeOf(accepts, id)) &&
    !hasRefused(accepts, id) &&
    !isFenced({ readers: [id] }, proposal.ballot, accepts, queries);
  return accepts.members.flatMap((grantor, at): readonly OpenLease[] => {
    const reply = replyAt(accepts, at);
    const readers = reply?.kind === 'accepted' ? reply.readers : undefined;
    return readers?.filter(isLost).map((reader) => ({ grantor, reader })) ?? NONE;
  });
}

/** The grantor has said that the lease is over. It must have been asked after its acceptance in this phase had arrived. */
export function withLeaseOver(phase: Phase, { grantor, reader }: OpenLease): Phase {
  if (phase.kind !== 'accept' && phase.kind !== 'settle') return phase;
  const { accepts } = phase;
  const at = placeOf(accepts, grantor.id);
  const reply = replyAt(accepts, at);
  if (reply?.kind !== 'accepted') return phase;
  const readers = reply.readers?.filter((id) => id !== reader);
  return { ...phase, accepts: { ...accepts, answers: accepts.answers.with(at, { ...reply, readers }) } };
}

/**
 * The replicas that had accepted nothing above the answer of a read. If they have granted the reader a lease before, they name it with all
 * that they accept later.
 */
export function witnessesOf(queries: Tally<QueryReply>, answer: Ballot | undefined): readonly Member[] {
  return queries.members.filter((_member, at) => {
    const reply = replyAt(queries, at);
    if (reply?.kind !== 'held') return false;
    return !reply.accepted || (answer !== undefined && compareBallots(reply.accepted.ballot, answer) <= 0);
  });
}
