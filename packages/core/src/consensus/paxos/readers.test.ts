import { describe, expect, it } from 'vitest';
import { storeIdFor } from '../../base/ids.ts';
import type { AcceptReply, Member } from './messages.ts';
import type { Phase } from './operation.ts';
import { findBlockingLeases, haveReadersAccepted, withLeaseExpired } from './readers.ts';
import { A, ballot, C, MEMBERS, proposal } from './register.testing.ts';
import { addFailure, addReply, startTally, type Tally } from './tally.ts';

const [GRANTOR, , READER] = MEMBERS as [Member, Member, Member];
const ACCEPTED = { kind: 'accepted', ballot: ballot(1) } as AcceptReply;
const NAMED = addReply(startTally<AcceptReply>(MEMBERS, { required: 2 }), A, {
  ...ACCEPTED,
  readers: [C],
} as AcceptReply);
const phaseOf = (accepts: Tally<AcceptReply>) => ({ kind: 'accept', proposal: proposal(1), accepts }) as Phase;

describe('a proposer asks for the end of a lease', () => {
  it('if the call to its reader has failed, and until the grantor has said that it is over', () => {
    const phase = phaseOf(addFailure(NAMED, READER.name));
    const lease = { grantor: GRANTOR, reader: C };
    expect(findBlockingLeases(phase)).toEqual([lease]);
    expect(findBlockingLeases(withLeaseExpired(phase, lease))).toEqual([]);
  });

  it.each([
    ['may still reply', NAMED],
    ['has accepted', addReply(NAMED, C, ACCEPTED)],
    ['has rejected, because a higher ballot reaches it', addReply(NAMED, C, { kind: 'refused' } as AcceptReply)],
  ])('not if its reader %s', (_what, accepts) => {
    expect(findBlockingLeases(phaseOf(accepts))).toEqual([]);
  });
});

it('a new disk that has accepted does not stand for the reader that it replaces', () => {
  const accepts = addReply(NAMED, C, ACCEPTED);
  const former = storeIdFor(READER.name, 'former');
  expect([C, former].map((reader) => haveReadersAccepted({ readers: [reader] }, ballot(1), accepts))).toEqual([
    true,
    false,
  ]);
});
