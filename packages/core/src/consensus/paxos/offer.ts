// A write in one round trip. The *near* replicas are in the proposer's region, and lack one vote for a majority. They promise first. The
// proposer computes its value from what they hold, and *offers* it to the others, each of which can promise and accept in one step. This is
// still Paxos: a majority has promised the ballot when the first replica accepts. docs/internals/registers.md has the lettered rules.

import { type Ballot, sameBallot } from './ballot.ts';
import { type Floor, floorIn } from './floor.ts';
import type { AcceptReply, Members, OfferBase, Promised } from './messages.ts';
import { isOpen, repliesOf, type Tally } from './tally.ts';

/** An offer takes the time this long before that of the near replicas to be past, so that other right clocks agree. */
const CLOCK_MARGIN_MS = 5_000;

/** Lets an attempt make an offer. */
export interface NearReplicas {
  readonly members: Members;
  /** The highest floor that other replicas have reported. They may have removed keys that the near ones never held. */
  readonly floor: Floor;
}

/** The terms on which a ballot can be used that only the near replicas have promised. */
export interface Offer {
  readonly near: Members;
  readonly base: OfferBase;
}

/** Whether the near replicas hold the same proposal, and one knows that it is chosen. Otherwise a change is under way. */
export function areQuiescent(promises: readonly Promised[]): boolean {
  const ballot = promises[0]?.accepted?.ballot;
  if (!ballot) return promises.every(({ accepted }) => !accepted);
  return (
    promises.every(({ accepted }) => sameBallot(accepted?.ballot, ballot)) &&
    promises.some(({ committed }) => sameBallot(committed, ballot))
  );
}

/** The terms for a value that is computed from these promises, by whose clocks it is `nowMs`. */
export function offerAfter(near: Members, promises: readonly Promised[], floor: Floor, nowMs: number): Offer {
  const found = promises[0]?.accepted;
  let pastMs = Math.max(0, Math.floor(nowMs - CLOCK_MARGIN_MS));
  for (const endMs of [found?.value?.expiresAtMs, found?.value?.markers?.intent?.next?.expiresAtMs])
    if (typeof endMs === 'number' && endMs <= nowMs) pastMs = Math.max(pastMs, endMs);
  return { near, base: { ballot: found?.ballot ?? null, floorVersion: floor.version, pastMs } };
}

/** Whether a replica that got the offer has yet to answer. */
export function isOfferOpen(accepts: Tally<AcceptReply>, { near }: Offer): boolean {
  return accepts.members.some((member, at) => isOpen(accepts, at) && !near.includes(member));
}

/** Whether all who got the offer have refused it. No replica has its value then, and none ever will. */
export function isDeclined(accepts: Tally<AcceptReply>, { near }: Offer): boolean {
  return promisesOfRejections(accepts).length === accepts.members.length - near.length;
}

/** Whether a replica has refused because of its floor, which is no conflict with another proposer. */
export function isRejectedByFloor(accepts: Tally<AcceptReply>): boolean {
  return promisesOfRejections(accepts).some((promised) => floorIn(promised).round > 0);
}

function promisesOfRejections(accepts: Tally<AcceptReply>): readonly Ballot[] {
  return repliesOf(accepts).flatMap((reply) => (reply.kind === 'refused' ? reply.promised : []));
}
