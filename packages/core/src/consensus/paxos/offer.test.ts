import { describe, expect, it } from 'vitest';
import { placeholderTombstone } from '../transactions/markers.ts';
import { acceptOffer } from './acceptor.ts';
import type { Ballot, ProposerId } from './ballot.ts';
import { decodeFloor, NO_FLOOR } from './floor.ts';
import type { OfferBase, Promised, Rejected } from './messages.ts';
import { buildOffer } from './offer.ts';
import { EMPTY_REGISTER, type RegisterState } from './register.ts';

const ballot = (round: number): Ballot => ({ round, proposer: 'us.1/a' as ProposerId });
const holding = (round: number, promised = round): RegisterState => ({
  ...EMPTY_REGISTER,
  promised: ballot(promised),
  accepted: { ballot: ballot(round), value: placeholderTombstone(round) },
});

function offerTo(state: RegisterState | undefined, terms: Partial<OfferBase>, floor = NO_FLOOR, wallMs = 0) {
  const base = { ballot: null, floorVersion: 0, pastMs: 0, ...terms };
  const offer = {
    kind: 'accept',
    ballot: ballot(10),
    value: placeholderTombstone(10),
    next: ballot(11),
    members: [],
    chosen: base.ballot,
    base,
  } as const;
  return acceptOffer(state, offer, () => undefined, wallMs, floor);
}

describe('an offer', () => {
  it.each([
    ['the base', holding(5), 'accepted'],
    ['an earlier value', holding(4), 'accepted'],
    ['nothing', undefined, 'accepted'],
    ['a later value', holding(6), 'refused'],
    ['a higher promise', holding(5, 12), 'refused'],
  ])('meets a replica that holds %s', (_what, state, kind) => {
    expect(offerTo(state, { ballot: ballot(5) })).toMatchObject({ reply: { kind }, changed: kind === 'accepted' });
  });

  it('of a new key is rejected with the floor, if it could repeat the version of a removed one', () => {
    const floor = { round: 3, version: 8 };
    expect(decodeFloor((offerTo(undefined, { floorVersion: 7 }, floor).reply as Rejected).promised)).toEqual(floor);
    expect(offerTo(undefined, { floorVersion: 8 }, floor).reply.kind).toBe('accepted');
  });

  it('ends a TTL only if the clock of the other replica agrees', () => {
    const accepted = { ballot: ballot(5), value: { ...placeholderTombstone(5), expiresAtMs: 60_000 } };
    const promise: Promised = {
      kind: 'promised',
      ballot: ballot(10),
      accepted,
      isHearsay: false,
      committed: ballot(5),
      wallMs: 60_500,
    };
    const { base } = buildOffer([], [promise], NO_FLOOR, promise.wallMs);
    const replies = [59_999, 60_000].map((wallMs) => offerTo(holding(5), base, NO_FLOOR, wallMs).reply.kind);
    expect(replies).toEqual(['refused', 'accepted']);
  });
});
