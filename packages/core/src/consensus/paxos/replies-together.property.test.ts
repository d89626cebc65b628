// @module-tag ci

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { StoreId, StoreName } from '../../base/ids.ts';
import { NO_COMPRESSION } from '../../record/values/compressed-value.testing.ts';
import { type Ballot, ZERO_BALLOT } from './ballot.ts';
import type { Member, PaxosReply } from './messages.ts';
import type { Attempt, Transition } from './operation.ts';
import { onReplies, startChanges, startRead } from './proposer.ts';
import { ballot, holding, P, proposal, Q, request, value } from './register.testing.ts';

const MEMBERS: readonly Member[] = ['a', 'b', 'c', 'd', 'e'].map((name) => ({
  name: name as StoreName,
  id: `${name}.1` as StoreId,
}));
const [CACHED, OWN, HIGHER] = [ballot(4), ballot(9), ballot(12, Q)];
const NOW_MS = 1_000;

const conditions = fc.constantFrom(
  { kind: 'always' as const },
  { kind: 'absent' as const },
  { kind: 'present' as const },
  { kind: 'versions' as const, versions: [3] },
);
/** Of a register that holds a value, or one that has expired by some clocks, or nothing; known to be chosen or not. */
const holdings = fc
  .record({
    accepted: fc.constantFrom(
      undefined,
      proposal(2),
      proposal(3),
      { ballot: ballot(3), value: value(3, { expiresAtMs: NOW_MS }) },
      { ballot: ballot(2), value: value(2, { body: null }) },
    ),
    isHearsay: fc.boolean(),
    committed: fc.constantFrom(null, ballot(2), ballot(3)),
    wallMs: fc.constantFrom(NOW_MS - 1, NOW_MS),
  })
  .map(({ accepted, ...more }) => holding(accepted, more));
const held = fc
  .tuple(holdings, fc.constantFrom(ZERO_BALLOT, CACHED, HIGHER))
  .map(([more, promised]) => ({ kind: 'held' as const, promised, ...more }));
const promises = holdings.map((more) => ({ kind: 'promised' as const, ballot: OWN, ...more }));
const acceptances = fc
  .constantFrom(OWN, OWN, OWN, HIGHER)
  .map((promised) => ({ kind: 'accepted' as const, ballot: CACHED, promised }));

/** Some reject what is asked under `asked`, fail, or reply with something else. */
function mostly(yes: fc.Arbitrary<PaxosReply>, asked: Ballot): fc.Arbitrary<readonly (PaxosReply | undefined)[]> {
  const one = fc.oneof(
    { weight: 15, arbitrary: yes },
    { weight: 1, arbitrary: fc.constant(undefined) },
    { weight: 1, arbitrary: fc.constant({ kind: 'accepted' as const, ballot: ballot(3), promised: OWN }) },
    { weight: 1, arbitrary: fc.constant({ kind: 'refused' as const, ballot: asked, promised: HIGHER }) },
    { weight: 1, arbitrary: fc.constant({ kind: 'stale-member' as const, member: MEMBERS[0] as Member }) },
  );
  return fc.array(one, { minLength: 5, maxLength: 5 });
}

const proposer = (required: number) => ({ id: P, quorum: { required }, compression: NO_COMPRESSION });

describe.each([
  {
    what: 'a query',
    replies: mostly(held, OWN),
    start: (required: number, attempt: Attempt) => startRead(proposer(required), attempt),
  },
  {
    what: 'a prepare',
    replies: mostly(promises, OWN),
    start: (required: number, attempt: Attempt, condition: Parameters<typeof request>[0]) =>
      startChanges(proposer(required), [request(condition)], attempt, undefined),
  },
  {
    what: 'an accept',
    replies: mostly(acceptances, CACHED),
    start: (required: number, attempt: Attempt, condition: Parameters<typeof request>[0]) => {
      const entry = { ballot: CACHED, proposal: proposal(3), members: attempt.members };
      return startChanges(proposer(required), [request(condition)], attempt, entry);
    },
  },
])('as many replies to $what as are needed', ({ replies, start }) => {
  it('have the same effect together as one after another', async () => {
    const seen = { decided: 0, open: 0 };
    await fc.assert(
      fc.property(fc.constantFrom(1, 3, 5), replies, conditions, (count, all, condition) => {
        const members = MEMBERS.slice(0, count);
        const required = (count >> 1) + 1;
        const first = start(required, { round: OWN.round, wallMs: NOW_MS, members }, { condition });
        expect(first).toMatchObject({ kind: 'wait', send: { repliesNeeded: required } });
        const replies = members.slice(0, required).map((member, at) => ({ member, reply: all[at] }));
        let step: Transition = first;
        for (const reply of replies) {
          expect(step.kind).toBe('wait');
          step = onReplies(step.operation, [reply]);
        }
        const isOpen = step.kind === 'wait' && step.send === undefined;
        seen[isOpen ? 'open' : 'decided'] += 1;
        expect(onReplies(first.operation, replies)).toEqual(step);
      }),
      { numRuns: 2_000 },
    );
    expect(Math.min(seen.decided, seen.open)).toBeGreaterThan(100);
  });
});
