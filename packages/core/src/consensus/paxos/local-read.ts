// Decides when a replica may serve a linearizable read from its own row. It needs *read leases* from a majority of the
// replicas, which then make proposers wait until the lease holder has each new value.
//
// The holder's row may still lack a write from before the leases began. So each key must first be *confirmed*: a quorum
// read or a write establishes the key's current ballot, say 7. A replica that had already accepted ballot 8 may have
// done so before it granted its lease, and then the proposer of 8 does not wait for the holder. So for this key, the
// majority of leases must come from replicas that held nothing newer than 7, the *witnesses*.
// The rule number refers to "Reading at home" in docs/internals/registers.md.

import { type Ballot, compareBallots } from './ballot.ts';
import type { AcceptReply, Member, QueryReply } from './messages.ts';
import type { RegisterState } from './register.ts';
import { replyAt, type Tally } from './tally.ts';

/**
 * After a quorum read, selects the replicas whose read leases can make later reads of the key local. These are the
 * replicas that had accepted no ballot above `readBallot`, the ballot that the read returned. When one of them accepts a
 * newer value, it reports the lease holder to the proposer, so the holder gets that value too.
 * `queries` has the replicas that the read asked (`members`), and their replies.
 */
export function witnessesOfRead(queries: Tally<QueryReply>, readBallot: Ballot | undefined): readonly Member[] {
  return queries.members.filter((_member, at) => {
    const reply = replyAt(queries, at);
    // `held` is the successful reply to a query.
    if (reply?.kind !== 'held') return false;
    return !reply.accepted || (readBallot !== undefined && compareBallots(reply.accepted.ballot, readBallot) <= 0);
  });
}

/**
 * Like `witnessesOfRead`, but after a write: a replica that accepts a proposal holds no higher ballot at that moment
 * (rule 5).
 */
export function witnessesOfWrite(accepts: Tally<AcceptReply>): readonly Member[] {
  return accepts.members.filter((_member, at) => replyAt(accepts, at)?.kind === 'accepted');
}

/**
 * Whether a row may serve a read, given leases that cover its value and have been held continuously since the key was
 * confirmed at `ballot`. The value must be known to be chosen, and must be at least as new as `ballot`. A value that has
 * expired by `wallMs` is not served, because only a majority can decide that it has expired. `ballot` is `undefined` if
 * the key had no value when it was confirmed.
 */
export function canServeRead(
  { accepted, committed }: RegisterState,
  ballot: Ballot | undefined,
  wallMs: number,
): boolean {
  if (!accepted) return ballot === undefined;
  // `committed` is the last proposal known to be chosen.
  if (accepted !== committed) return false;
  if (ballot && compareBallots(accepted.ballot, ballot) < 0) return false;
  const { value } = accepted;
  return !value?.body || value.expiresAtMs === null || value.expiresAtMs > wallMs;
}
