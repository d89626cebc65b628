// A transaction runs the two phases of Paxos separately. It first *reserves* a ballot for each of its keys. It then
// computes all new values together, and proposes each once, as an *intent* (a provisional write).
//
// A `ReservedBallot` also has the key's current `proposal`, which is known to be chosen if `isSettled`. There are three
// ways to reserve a ballot:
// - A majority promises the ballot. `promises` has their replies.
// - It is taken from the proposer's cache: a majority promised it during the previous write. `promises` is empty.
// - Only the replicas in the proposer's region promise it. `offer` is then set, and lists them as `near`. The proposal
//   goes to the other replicas first, which promise and accept in one step, and to the near ones last (`offer.ts`).

import type { StoreName } from '../../base/ids.ts';
import { type AttemptStatusLookup, applyKnownOutcomes, placeholderTombstone } from '../transactions/markers.ts';
import { baseVersionForNextChange } from './applied-requests.ts';
import type { Ballot, ProposerId } from './ballot.ts';
import type { BallotCacheEntry, ReservedBallot } from './cache-entry.ts';
import { expireValue } from './change.ts';
import { NO_FLOOR } from './floor.ts';
import type { RegisterValue } from './register.ts';
import { isExpiredByMostClocks } from './register-read.ts';

export function reservedBallotFromCache({ ballot, proposal, members, floor }: BallotCacheEntry): ReservedBallot {
  return { ballot, proposal, members, floor, isSettled: true, promises: [], offer: undefined };
}

/**
 * Changes a cached ballot so that `store` gets the proposal only after another replica has accepted it. A store that
 * holds a lease cannot serve reads locally while its row has a pending proposal, and this keeps that time short.
 *
 * An offer is sent in just that order, so the result is an offer whose only near replica is `store`. Its `base` is what
 * the recipients check: that nothing newer than `proposal` was accepted. The zeros add no further conditions.
 */
export function withStoreAcceptingLast(store: StoreName, reservation: ReservedBallot): ReservedBallot {
  const { members, proposal } = reservation;
  const near = members.filter(({ name }) => name === store);
  if (!proposal || near.length === 0 || near.length === members.length) return reservation;
  return { ...reservation, offer: { near, base: { ballot: proposal.ballot, floorVersion: 0, pastMs: 0 } } };
}

/** The ballot of the proposal that the reservation builds on, if that proposal is known to be chosen. */
export function chosenBaseBallot({ proposal, isSettled }: ReservedBallot): Ballot | null {
  return isSettled && proposal ? proposal.ballot : null;
}

/**
 * Lets the promises for a reserved ballot double as a linearizable read. Returns the register's value (`null` if there
 * is none), or `undefined` if the key must be read as usual, which is in these cases:
 * - The ballot is from the cache, and so comes without promises. Its value may be stale.
 * - The promises do not prove that the value is chosen (`isSettled` is false), by the rules of a normal quorum read.
 * - Only the replicas in the proposer's region have promised (`offer`).
 * - The value has expired.
 */
export function readValueFromPromises({
  proposal,
  isSettled,
  promises,
  offer,
}: ReservedBallot): RegisterValue | null | undefined {
  if (promises.length === 0 || !isSettled || offer) return undefined;
  const value = proposal?.value ?? null;
  return value && isExpiredByMostClocks(promises, value.expiresAtMs) ? undefined : value;
}

/**
 * Returns the value that a transaction starts from: the register's value after applying the known outcomes of earlier
 * transactions (`statusOf`), or a tombstone if it has expired or there is none. A key without a value may have been
 * deleted and garbage-collected, so its versions continue from `floor`, an upper bound for all such keys.
 * If the result still has an intent, the caller must first get that intent's transaction committed or aborted.
 */
export function transactionStartValue(
  { proposal, floor = NO_FLOOR, promises }: ReservedBallot,
  statusOf: AttemptStatusLookup | undefined,
  proposer: ProposerId,
  wallMs: number,
): RegisterValue {
  const value =
    applyKnownOutcomes(proposal?.value ?? null, statusOf) ??
    placeholderTombstone(baseVersionForNextChange(null, floor));
  const isExpired = value.body !== null && !value.markers?.intent && isExpiredByMostClocks(promises, value.expiresAtMs);
  return isExpired ? expireValue(value, proposer, wallMs) : value;
}
