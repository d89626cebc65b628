// Writes in one round trip. The *near* replicas are in the proposer's region, and are one vote short of a majority.
// They promise first. The proposer computes its value from their state, and *offers* it to the other replicas, each
// of which can promise and accept in one step. This is still Paxos: a majority has promised the ballot when the first
// replica accepts. With one replica in each of three regions, the local replica promises, and an acceptance by either
// remote replica completes the majority. docs/internals/registers.md has the lettered rules.
//
// A replica also rejects an offer that is below its *floor*: an upper bound on the rounds and versions of the deleted
// registers that it has removed.

import { type Ballot, sameBallot } from './ballot.ts';
import { decodeFloor, type Floor } from './floor.ts';
import type { AcceptReply, Members, OfferBase, Promised } from './messages.ts';
import { isReplyPending, repliesOf, type Tally } from './tally.ts';

/**
 * An offer names a time that the proposer treats as past (`pastMs`), for example to drop old idempotency keys. It is
 * normally this far behind the near replicas' clocks, so that the other replicas' clocks have reached it too.
 */
const CLOCK_MARGIN_MS = 5_000;

/** The near replicas of a key. An attempt can make an offer only if it is given these. */
export interface NearReplicas {
  readonly members: Members;
  /** The highest floor that other replicas have reported. They may have removed keys that the near replicas never held. */
  readonly floor: Floor;
}

/** The conditions for using a ballot that only the near replicas have promised. */
export interface Offer {
  readonly near: Members;
  /** What the proposer assumed when it computed the value. Each recipient checks this against its own state. */
  readonly base: OfferBase;
}

/** Whether the near replicas hold the same proposal, and at least one knows that it is chosen. Otherwise a change is in progress. */
export function agreeOnChosenProposal(promises: readonly Promised[]): boolean {
  const ballot = promises[0]?.accepted?.ballot;
  if (!ballot) return promises.every(({ accepted }) => !accepted);
  return (
    promises.every(({ accepted }) => sameBallot(accepted?.ballot, ballot)) &&
    promises.some(({ committed }) => sameBallot(committed, ballot))
  );
}

/** Builds the offer for a value computed from these promises. `nowMs` is the time according to the promising replicas' clocks. */
export function buildOffer(near: Members, promises: readonly Promised[], floor: Floor, nowMs: number): Offer {
  const baseProposal = promises[0]?.accepted;
  // If the value has expired by `nowMs`, `pastMs` is raised to its expiry time. The same goes for a transaction's
  // provisional value (`intent.next`). A replica whose clock is before `pastMs` rejects the offer.
  let pastMs = Math.max(0, Math.floor(nowMs - CLOCK_MARGIN_MS));
  for (const expiryMs of [baseProposal?.value?.expiresAtMs, baseProposal?.value?.markers?.intent?.next?.expiresAtMs])
    if (typeof expiryMs === 'number' && expiryMs <= nowMs) pastMs = Math.max(pastMs, expiryMs);
  return { near, base: { ballot: baseProposal?.ballot ?? null, floorVersion: floor.version, pastMs } };
}

/** Whether any replica that was sent the offer has yet to reply. */
export function isOfferAwaitingReply(accepts: Tally<AcceptReply>, { near }: Offer): boolean {
  return accepts.members.some((member, at) => isReplyPending(accepts, at) && !near.includes(member));
}

/** Whether all recipients of the offer have rejected it. In that case no replica has its value, and none ever will. */
export function isOfferRejectedByAll(accepts: Tally<AcceptReply>, { near }: Offer): boolean {
  return promisesOfRejections(accepts).length === accepts.members.length - near.length;
}

/** Whether a replica has rejected the proposal because of its floor, which is not a conflict with another proposer. */
export function isRejectedByFloor(accepts: Tally<AcceptReply>): boolean {
  return promisesOfRejections(accepts).some((promised) => decodeFloor(promised).round > 0);
}

/** For each replica that rejected the offer, the ballot that it has promised. A floor is reported as such a ballot. */
function promisesOfRejections(accepts: Tally<AcceptReply>): readonly Ballot[] {
  return repliesOf(accepts).flatMap((reply) => (reply.kind === 'refused' ? reply.promised : []));
}
