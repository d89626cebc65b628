// The linearizable read of a register, in one or two rounds:
// 1. `query` asks the replicas for their state. A successful reply (kind `held`, tested by `reportsState`) has the
//    replica's `accepted` proposal, its `promised` ballot, and `committed`, the last ballot that it knows to be chosen.
//    If a majority agrees, the read is done.
// 2. Otherwise the *write-back* (phase `settle`) has a majority accept the highest proposal seen.
// A `Tally` collects the replies of one round. Each step returns a `Transition`, which tells the caller to send, wait,
// retry or end.

import type { StoreName } from '../../base/ids.ts';
import { hasMarkers } from '../transactions/markers.ts';
import { sameBallot } from './ballot.ts';
import type { AcceptReply, Held, Member, QueryReply } from './messages.ts';
import { isRejectedByFloor } from './offer.ts';
import {
  doneTransition,
  type Operation,
  type Phase,
  retryTransition,
  sendTransition,
  type Transition,
  waitTransition,
} from './operation.ts';
import { isAcceptance, startPrepare, waitOrRetryAccept } from './proposal-rounds.ts';
import { haveReadersAccepted } from './readers.ts';
import { isAbsent, type Proposal, type RegisterValue } from './register.ts';
import {
  findChosenProposal,
  hasAcceptedAtLeast,
  highestAccepted,
  isExpiredByMostClocks,
  reportsState,
  storesBehind,
  successfulQueryReplies,
} from './register-read.ts';
import {
  addReply,
  isQuorum,
  isQuorumOutOfReach,
  pendingReplyCount,
  repliesOf,
  replyAt,
  startTally,
  type Tally,
} from './tally.ts';

/** An empty list of replicas, shared so that reads need not allocate one. */
const NO_REPLICAS: readonly StoreName[] = [];

export function startQuery(operation: Operation): Transition {
  const { members } = operation.attempt;
  const queries = startTally<QueryReply>(members, operation.proposer.quorum);
  if (isQuorumOutOfReach(queries, reportsState)) return retryTransition(operation, []);
  return sendTransition(
    operation,
    { kind: 'query', queries },
    members,
    { kind: 'query', members },
    queries.quorum.required,
  );
}

export function afterQuery(operation: Operation, phase: Phase & { kind: 'query' }): Transition {
  const { queries } = phase;
  const chosen = findChosenProposal(queries);
  if (chosen) return endRead(operation, queries, chosen.proposal);
  if (!isQuorum(queries, reportsState)) {
    return isQuorumOutOfReach(queries, reportsState)
      ? retryTransition(operation, repliesOf(queries))
      : waitTransition(operation);
  }
  // A majority has replied, but disagrees. While replies are outstanding, the caller may wait for them or start the
  // write-back now (`true` is `canSettle`).
  return pendingReplyCount(queries) > 0 ? waitTransition(operation, true) : startWriteBack(operation, queries);
}

/**
 * Starts the write-back of a read whose replies disagree. Replicas that lack the highest proposal seen are asked to
 * accept it. Once that proposal is chosen, it is the read's result. No higher proposal can have been chosen before
 * the read began, because a majority has replied and none of them reported one.
 */
export function startWriteBack(operation: Operation, queries: Tally<QueryReply>): Transition {
  const proposal = highestAccepted(successfulQueryReplies(queries));
  // Cannot happen: if no replica had accepted anything, the read would be decided.
  if (!proposal) return retryTransition(operation, repliesOf(queries));
  const { members } = operation.attempt;
  let accepts = startTally<AcceptReply>(members, queries.quorum);
  const replicasToAsk: Member[] = [];
  // A replica that has already accepted the proposal counts toward the quorum without being asked again. The exception
  // is one that only copied the proposal after losing its disk (`isHearsay`).
  for (const [at, member] of members.entries()) {
    const reply = replyAt(queries, at);
    const { ballot } = proposal;
    if (reply?.kind === 'held' && !reply.isHearsay && sameBallot(reply.accepted?.ballot, ballot))
      accepts = addReply(accepts, member.id, {
        kind: 'accepted',
        ballot,
        promised: reply.promised,
        readers: reply.readers,
      });
    else replicasToAsk.push(member);
  }
  // Unlike a write's accept, this one carries no ballot for the proposer's `next` write, and no notice of a `chosen`
  // one. The `1` makes the caller deliver replies from the first one on, since the tally may lack only one vote.
  const message = { kind: 'accept', ...proposal, next: null, members, chosen: null } as const;
  return sendTransition(operation, { kind: 'settle', queries, proposal, accepts }, replicasToAsk, message, 1);
}

export function afterWriteBack(operation: Operation, phase: Phase & { kind: 'settle' }): Transition {
  const { queries, proposal, accepts } = phase;
  // A store with a read lease (a *reader*) serves reads from its own row, and could still return the older value. So an
  // acceptance counts only once all readers with a lease from that acceptor have accepted the proposal too.
  const countsAsVote = (reply: AcceptReply): boolean =>
    isAcceptance(reply) && haveReadersAccepted(reply, proposal.ballot, accepts, queries);
  if (isQuorum(accepts, countsAsVote)) return endRead(operation, queries, proposal);
  const chosen = findChosenProposal(queries);
  if (chosen) return endRead(operation, queries, chosen.proposal);
  // A replica without a row rejects all ballots up to its *floor*, an upper bound on the ballots of the registers that
  // it has garbage-collected. It would reject this proposal again, so the retry must prepare a new ballot.
  return waitOrRetryAccept(isRejectedByFloor(accepts) ? { ...operation, mustPrepare: true } : operation, accepts);
}

/**
 * Ends a read with the chosen proposal. If the value has expired, the read proposes a tombstone
 * instead, because a key may be reported as absent only once its tombstone is chosen.
 */
function endRead(operation: Operation, queries: Tally<QueryReply>, proposal: Proposal | undefined): Transition {
  const replicaStates = successfulQueryReplies(queries);
  const value = proposal?.value ?? null;
  if (value !== null && hasExpired(replicaStates, value)) {
    const highestSeenRound = Math.max(
      operation.highestSeenRound,
      ...replicaStates.map(({ promised }) => promised.round),
    );
    const proposingOperation = { ...operation, highestSeenRound, mustPrepare: true };
    // If a replica has promised this attempt's round or a higher one, the proposal needs a new attempt.
    return highestSeenRound < proposingOperation.attempt.round
      ? startPrepare(proposingOperation)
      : retryTransition(proposingOperation, []);
  }
  const chosen = proposal && needsCommitNotice(replicaStates, proposal) ? proposal.ballot : null;
  return doneTransition(
    operation,
    { kind: 'read', value, rounds: operation.rounds, ballot: proposal?.ballot },
    {
      chosen,
      readEvidence: { queries, ballot: proposal?.ballot },
      laggingStores: chosen ? storesBehind(queries, chosen) : NO_REPLICAS,
      // Whether a quorum has accepted the value that was read, or a later one.
      isAcceptedByQuorum: !proposal || isQuorum(queries, (reply) => hasAcceptedAtLeast(reply, proposal.ballot)),
    },
  );
}

/**
 * Whether a value has expired by the replicas' clocks. A value with an intent (a transaction's provisional write) does
 * not expire, because the intent blocks all changes, including the tombstone.
 */
function hasExpired(replicaStates: readonly Held[], { body, expiresAtMs, markers }: RegisterValue): boolean {
  return body !== null && isExpiredByMostClocks(replicaStates, expiresAtMs) && !markers?.intent;
}

/**
 * Whether any replica that replied must be notified that this proposal is chosen. For a tombstone, replicas without a
 * value are ignored. If notified, such a replica would conclude that it had missed a value, would read the key, and
 * would then notify the others in turn. A tombstone that holds transaction state (`hasMarkers`) is treated as a value.
 */
function needsCommitNotice(replicaStates: readonly Held[], { ballot, value }: Proposal): boolean {
  const isPlainTombstone = isAbsent(value) && !hasMarkers(value);
  return replicaStates.some(
    ({ accepted, committed }) => !sameBallot(committed, ballot) && (accepted !== undefined || !isPlainTombstone),
  );
}
