// Paxos in one cross-region round trip, instead of two. It needs *near* replicas: replicas in the proposer's region
// that are one vote short of a majority. With replica A near, and B and C remote:
// 1. A promises the ballot. The proposer computes its value from the proposal that A has accepted, the *base*.
// 2. B and C get an *offer*: a prepare and an accept in one message. Each accepts only if its promise would have told
//    the proposer nothing new. If B accepts, then A and B have promised, which is a majority.
// 3. A accepts too, and the value is chosen.
//
// So an offer states what the proposer has assumed, and a replica rejects it if an assumption is wrong there:
// - The replica has accepted nothing later than the base.
// - The key was not deleted and garbage-collected unknown to the proposer. The replica checks this against its *floor*:
//   an upper bound on the rounds and versions of the registers that it has removed.
// - The replica's clock has reached `pastMs`, the time by which the proposer has expired values and idempotency keys.
//
// "One round trip" in docs/internals/registers.md has the full rules.

import { type Ballot, sameBallot } from './ballot.ts';
import { decodeFloor, type Floor } from './floor.ts';
import type { AcceptReply, Members, OfferBase, Promised } from './messages.ts';
import { isReplyPending, repliesOf, type Tally } from './tally.ts';

/** `pastMs` is normally this far behind the near replicas' clocks, so that slower clocks elsewhere have reached it. */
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
  // If the proposer treats the base's value as expired, the recipients must agree, so `pastMs` is raised to the expiry
  // time. The same goes for a transaction's provisional value (`intent.next`).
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

/** The `promised` ballot of each rejection. A replica that rejects because of its floor encodes the floor there. */
function promisesOfRejections(accepts: Tally<AcceptReply>): readonly Ballot[] {
  return repliesOf(accepts).flatMap((reply) => (reply.kind === 'refused' ? reply.promised : []));
}
