// A transaction runs the two phases of Paxos separately. It first *reserves* a ballot for each of its keys: it gets the
// ballot promised, or takes a promised ballot from the proposer's cache. It then computes the new values together, and
// proposes each once, as an *intent* (a provisional write). This file has the helpers for such reserved ballots.
//
// A `ReservedBallot` comes with the key's current `proposal`, which is known to be chosen if `isSettled`. For a key
// without a value, `floor` is an upper bound on the versions of deleted keys whose rows were garbage-collected.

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
 * Makes `store` get the proposal only after another replica has accepted it. A store that serves strong reads locally,
 * under a lease, cannot do so while its row has a pending proposal, and this keeps that time short.
 *
 * This borrows `offer`, which normally means that only the replicas in `offer.near` have promised. A proposer sends its
 * accept to those last. Here the ballot is from the cache, so a majority has promised it, and only the order changes.
 * `base` lists conditions for the other replicas to check. The zeros disable its conditions on removed keys
 * (`floorVersion`) and on clocks (`pastMs`).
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
 * transactions (`statusOf`), or a tombstone if it has expired or there is none. If the result still has an intent, the
 * caller must first get that intent's transaction committed or aborted.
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
