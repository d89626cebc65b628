// Ballots that replicas have promised, but that the proposer has not used yet. When a replica accepts a value, it also
// promises the proposer's next ballot. The proposer caches that ballot, so its next change of the key needs only the
// accept phase of Paxos. A transaction likewise *reserves* a ballot for each key before it proposes anything.
//
// Garbage collection eventually *removes* the rows of deleted keys. A replica keeps only its *floor*, an upper bound on
// their ballot rounds and versions. For a key without a row, it rejects all ballots up to the floor.

import { countExpiredIdempotencyKeys } from './applied-requests.ts';
import { type Ballot, type ProposerId, sameBallot } from './ballot.ts';
import type { Floor } from './floor.ts';
import type { AcceptReply, Members, Promised } from './messages.ts';
import type { Offer } from './offer.ts';
import { isAbsent, type Proposal } from './register.ts';
import { isQuorum, type Tally } from './tally.ts';

/**
 * The state that a proposer caches per register so that its next change can skip the prepare phase. A majority of `members` has
 * promised `ballot`, which no proposal has used yet. `proposal` is chosen, and is the highest that this majority has accepted.
 * The caller must take the entry out of its cache *before* it starts an operation with it, and caches
 * only the new entry that the operation may return. If the old entry stayed after an accept with an
 * unknown outcome, its ballot could be used again for a different value.
 */
export interface BallotCacheEntry {
  readonly ballot: Ballot;
  readonly proposal: Proposal | undefined;
  readonly members: Members;
  /** If there is no `proposal`: the highest floor reported in the promises. The key's next version must exceed it. */
  readonly floor?: Floor | undefined;
}

/**
 * If a value remembers more expired idempotency keys than this, the next change runs the prepare phase even with a cached ballot.
 * Dropping expired keys requires the replicas' clocks, and the proposer learns those from the replies to a prepare.
 */
const OUTDATED_REQUESTS_MAX = 64;

/**
 * Whether a cache entry lets the next change skip the prepare phase. The entry must have been made by this proposer, and its replicas
 * must still have the same store ids. A value with an expiry time, or with many expired idempotency keys, always needs the prepare phase.
 * Expiry is decided by the replicas' clocks, which the proposer learns from the replies to a prepare.
 * `round` is for the ballot that the replicas will promise next, so it must be above the cached ballot's round.
 */
export function canSkipPrepare(
  { ballot, proposal, members }: BallotCacheEntry,
  proposer: ProposerId,
  currentMembers: Members,
  round: number,
  wallMs: number,
): boolean {
  if (ballot.proposer !== proposer || ballot.round >= round) return false;
  if (!members.every((member) => currentMembers.some(({ name, id }) => name === member.name && id === member.id)))
    return false;
  const stored = proposal?.value ?? null;
  if (stored === null) return true;
  // An intent is a transaction's provisional write. Its `next` value replaces the stored value on commit.
  const value = stored.markers?.intent?.next ?? stored;
  if (stored.expiresAtMs !== null) return false;
  return value.expiresAtMs === null && countExpiredIdempotencyKeys(value, wallMs) <= OUTDATED_REQUESTS_MAX;
}

/**
 * Whether the key cannot have been deleted and garbage-collected since its entry was cached. A row is removed only once
 * every replica has the tombstone, so it suffices that the proposer's own store has none. That is so if the cached
 * value is not a tombstone, and the round that this store has promised (`promisedRound`) is still the cached one.
 *
 * If this returns `false`, the caller may use the entry only if the cached ballot's round is above the floor.
 * Otherwise a replica that has removed the row would reject the ballot, and the outcome would be unknown: a rejected
 * change looks the same as one that was applied, deleted and removed in the meantime.
 */
export function isKeyKnownNotRemoved({ ballot, proposal }: BallotCacheEntry, promisedRound: number): boolean {
  return promisedRound === ballot.round && proposal !== undefined && !isAbsent(proposal.value);
}

/** The cache entry for the next change, if a majority promised the ballot `next` when it accepted `proposal`. */
export function cacheEntryAfterAccept(
  accepts: Tally<AcceptReply>,
  proposal: Proposal,
  next: Ballot,
): BallotCacheEntry | undefined {
  const isPromised = isQuorum(accepts, (reply) => reply.kind === 'accepted' && sameBallot(reply.promised, next));
  return isPromised ? { ballot: next, proposal, members: accepts.members } : undefined;
}

/** An unused ballot that a majority has promised, with the proposal to build on. It may be used only once. */
export interface ReservedBallot extends BallotCacheEntry {
  /** Whether `proposal` is known to be chosen. Only then may the ballot be cached if it remains unused. */
  readonly isSettled: boolean;
  /**
   * The prepare replies, whose clocks decide whether the value has expired. Empty for a ballot from the cache, whose value never expires.
   */
  readonly promises: readonly Promised[];
  /**
   * Set if only the *near* replicas, those in the proposer's region, have promised. The others then get an *offer*,
   * which they promise and accept in one step. No majority has promised such a ballot yet, so it is never cached, and
   * `proposal` may be stale (rule E in docs/internals/registers.md).
   */
  readonly offer?: Offer | undefined;
}
