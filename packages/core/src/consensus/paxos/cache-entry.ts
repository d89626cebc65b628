// Ballots that replicas have promised, but that the proposer has not used yet. When a replica accepts a value, it also
// promises the proposer's next ballot. The proposer caches that ballot, so its next change of the key needs only the
// accept phase of Paxos. A transaction likewise *reserves* a ballot for each key before it proposes anything.
//
// A promise is stored in the key's row, so it is lost when garbage collection *removes* the row of a deleted key. The
// replica keeps only its *floor*, an upper bound on the ballot rounds and versions of all removed rows. For a key
// without a row, it rejects all ballots up to the floor.

import { countExpiredIdempotencyKeys } from './applied-requests.ts';
import { type Ballot, type ProposerId, sameBallot } from './ballot.ts';
import type { Floor } from './floor.ts';
import type { AcceptReply, Members, Promised } from './messages.ts';
import type { Offer } from './offer.ts';
import { isAbsent, type Proposal } from './register.ts';
import { isQuorum, type Tally } from './tally.ts';

/**
 * What a proposer caches per key. A majority of `members` has promised `ballot`, which no proposal has used yet.
 * `proposal` is chosen, and is the highest that this majority has accepted.
 *
 * A ballot must never carry two different values. So the caller must take the entry out of its cache *before* it starts
 * an operation with it, and may put back only the new entry that the operation returns.
 */
export interface BallotCacheEntry {
  readonly ballot: Ballot;
  readonly proposal: Proposal | undefined;
  readonly members: Members;
  /** If there is no `proposal`: the highest floor reported in the promises. The key's next version must exceed it. */
  readonly floor?: Floor | undefined;
}

/**
 * A value remembers the idempotency keys of its recent writes. Once more than this many have expired, the next change
 * runs the prepare phase even with a cached ballot, in order to drop them.
 */
const OUTDATED_REQUESTS_MAX = 64;

/**
 * Whether a cache entry lets the next change skip the prepare phase. That requires all of these:
 * - The cached ballot is this proposer's.
 * - `round`, which the replicas will promise for the change after this one, is above the cached ballot's round.
 * - The replicas still have the same store ids.
 * - The value has no expiry time, and few expired idempotency keys. Expiry is decided by the replicas' clocks, which
 *   the proposer learns from the replies to a prepare.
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
 * Whether it is certain that no replica has removed the key's row since the entry was cached. A row is removed only
 * once every replica has the tombstone, so it suffices to check the proposer's own store. That store has no tombstone
 * if the cached value is not one, and the round that it has promised (`promisedRound`) is still the cached one.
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
   * The replies to the prepare, whose clocks decide whether the value has expired. Empty for a ballot from the cache,
   * whose value never expires.
   */
  readonly promises: readonly Promised[];
  /**
   * Set if only the replicas in the proposer's region have promised, which saves a cross-region round trip. The others
   * then get an *offer*: a prepare and an accept in one message (`offer.ts`). No majority has promised such a ballot
   * yet, so it is never cached, and `proposal` may be stale (rule E in docs/internals/registers.md).
   */
  readonly offer?: Offer | undefined;
}
