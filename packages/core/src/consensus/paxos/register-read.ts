// Draws conclusions from the replicas' replies about a register: which proposal is chosen, and whether its value has
// expired. The replies to a query (`Held`) and to a prepare (`Promised`) both report a replica's state. Lists of such
// states are called `holdings` here.
//
// A reply without a value is ambiguous: the key may never have been written, or it may have been deleted and its row
// removed. So such a reply carries the replica's *floor*, in the field `committed`. The floor is an upper bound on the
// rounds and versions of all registers that the replica has removed from the namespace (floor.ts).

import type { StoreName } from '../../base/ids.ts';
import { type Ballot, compareBallots, sameBallot } from './ballot.ts';
import { decodeFloor, type Floor, highestFloor } from './floor.ts';
import type { Held, PaxosReply, Promised, QueryReply, ReportedState } from './messages.ts';
import { haveReadersAccepted } from './readers.ts';
import type { Proposal } from './register.ts';
import { isQuorum, repliesOf, replyAt, type Tally } from './tally.ts';

/** The proposal that is chosen; `undefined` for a register that was never written. */
export interface Chosen {
  readonly proposal: Proposal | undefined;
}

/**
 * The result of a linearizable read, if the replies so far decide it. The replies must come from distinct
 * stores, and must have been produced after the read began. They decide the read in two cases:
 * - A majority has accepted the same ballot, or a majority has accepted nothing. Then no higher ballot was
 * chosen before the read began, because any two majorities overlap, and so a store would have reported it.
 * Promises do not matter, nor do higher ballots that only a minority has accepted.
 * - One store knows that a ballot is chosen, and a majority has accepted no higher ballot.
 */
export function findChosenProposal(queries: Tally<QueryReply>): Chosen | undefined {
  if (!isQuorum(queries, reportsState)) return undefined;
  const holdings = successfulQueryReplies(queries);
  let best: Proposal | undefined;
  for (const { accepted } of holdings) {
    if (!accepted || (best && compareBallots(accepted.ballot, best.ballot) <= 0)) continue;
    if (isKnownChosen(accepted, queries)) best = accepted;
  }
  if (best) return { proposal: best };
  return isQuorum(queries, hasNothing) ? { proposal: undefined } : undefined;
}

/**
 * Whether the replies, which come from distinct stores, prove two things: the proposal is chosen, and no higher ballot was chosen
 * before the stores were asked.
 */
export function isKnownChosen({ ballot }: Proposal, replies: Tally<PaxosReply>): boolean {
  // A reply is not a vote if the replica only copied the proposal after losing its disk (`isHearsay`), or while a store
  // that holds a read lease from that replica lacks the proposal.
  const hasVotedForBallot = (reply: PaxosReply): boolean =>
    reportsState(reply) &&
    !reply.isHearsay &&
    sameBallot(reply.accepted?.ballot, ballot) &&
    haveReadersAccepted(reply, ballot, replies);
  if (isQuorum(replies, hasVotedForBallot)) return true;
  const hasNoneAbove = (reply: PaxosReply): boolean => reportsState(reply) && hasAcceptedNoneAbove(ballot, reply);
  const isCommitted = repliesOf(replies).some((reply) => reportsState(reply) && sameBallot(reply.committed, ballot));
  return isCommitted && isQuorum(replies, hasNoneAbove);
}

/**
 * Whether a reply proves that the replica has accepted nothing above `ballot`. Having no value is not enough. Suppose
 * that A replies with the value of round 5. B then accepts a tombstone in round 6, removes the row, and replies with no
 * value. So a reply without a value is proof only if its floor is below the ballot's round.
 */
function hasAcceptedNoneAbove(ballot: Ballot, { accepted, committed }: ReportedState): boolean {
  return accepted ? compareBallots(accepted.ballot, ballot) <= 0 : decodeFloor(committed).round < ballot.round;
}

export function reportsState(reply: PaxosReply): reply is Held | Promised {
  return reply.kind === 'held' || reply.kind === 'promised';
}

function hasNothing(reply: PaxosReply): boolean {
  return reportsState(reply) && reply.accepted === undefined;
}

/** Whether a reply shows that the replica has accepted this ballot or a later one. */
export function hasAcceptedAtLeast(reply: PaxosReply | null | undefined, ballot: Ballot): boolean {
  const accepted = reply && reportsState(reply) ? reply.accepted : undefined;
  return accepted !== undefined && compareBallots(accepted.ballot, ballot) >= 0;
}

/**
 * The replicas that may lack `ballot`. This includes replicas that report nothing because their disk
 * is full or their database is unavailable.
 */
export function storesBehind(replies: Tally<PaxosReply>, ballot: Ballot): readonly StoreName[] {
  return replies.members
    .filter((_member, at) => !hasAcceptedAtLeast(replyAt(replies, at), ballot))
    .map(({ name }) => name);
}

export function highestAccepted(holdings: readonly ReportedState[]): Proposal | undefined {
  let highest: Proposal | undefined;
  for (const { accepted } of holdings) {
    if (accepted && (!highest || compareBallots(accepted.ballot, highest.ballot) > 0)) highest = accepted;
  }
  return highest;
}

/** The highest floor among the replies. A replica reports its floor only if it has accepted nothing for the key. */
export function highestFloorAmong(holdings: readonly ReportedState[]): Floor {
  return highestFloor(holdings.map(({ committed }) => decodeFloor(committed)));
}

/**
 * The floor with the lowest version among the promises of a majority. If none of them has a value, this bounds the
 * versions that the key can have had. Say that A reports the floor version 40, and B 90. Could the key have reached
 * version 60 and been removed? No: all replicas raise their floors before any removes a row, so A would report 60 or
 * more. Nor can A's promise date from before that raise, because a replica that has since removed the row would have
 * rejected the same ballot (docs/internals/registers.md, "Removing deleted keys").
 */
export function lowestFloorAmong(holdings: readonly ReportedState[]): Floor {
  return holdings
    .map(({ committed }) => decodeFloor(committed))
    .reduce((one, other) => (other.version < one.version ? other : one));
}

export function successfulQueryReplies(round: Tally<QueryReply>): readonly Held[] {
  return repliesOf(round).filter((reply) => reply.kind === 'held');
}

/**
 * Whether the value has expired according to the clocks of most of these replicas, so that one wrong clock
 * decides nothing. A tombstone must then be chosen before any client sees the value as absent.
 */
export function isExpiredByMostClocks(holdings: readonly ReportedState[], expiresAtMs: number | null): boolean {
  if (expiresAtMs === null) return false;
  const expiredCount = holdings.filter(({ wallMs }) => wallMs >= expiresAtMs).length;
  return expiredCount * 2 > holdings.length;
}

/** The median of the clocks in the replies. With an even number of replies, it is the earlier of the two in the middle. */
export function medianClockMs(holdings: readonly ReportedState[]): number {
  const clocks = holdings.map(({ wallMs }) => wallMs).sort((left, right) => left - right);
  return clocks[(clocks.length - 1) >> 1] ?? 0;
}
