import { describe, expect, it } from 'vitest';
import type { StoreId } from '../../base/ids.ts';
import { accept, commit, mergeForRecovery, mergeRespectingPromises, prepare, query } from './acceptor.ts';
import type { Ballot } from './ballot.ts';
import type { Accept, Prepare } from './messages.ts';
import { ballot, MEMBERS, P, proposal, Q, state } from './register.testing.ts';
import type { Proposal, RegisterState } from './register.ts';

const NOW = 1000;
const known = (): undefined => undefined;
const prepareOf = (of: Ballot): Prepare => ({ kind: 'prepare', ballot: of, members: MEMBERS });
const acceptOf = (of: Proposal, next: Ballot | null = null, chosen: Ballot | null = null): Accept => {
  return { kind: 'accept', ...of, next, members: MEMBERS, chosen };
};

describe('prepare', () => {
  it('promises a higher ballot, and replies with the accepted proposal and the chosen ballot', () => {
    const before = state(ballot(3), proposal(3), proposal(2));
    const { state: after, reply, changed } = prepare(before, prepareOf(ballot(4, Q)), known, NOW);
    expect(after).toEqual({ ...before, promised: ballot(4, Q) });
    expect(reply).toEqual({
      kind: 'promised',
      ballot: ballot(4, Q),
      accepted: proposal(3),
      isHearsay: false,
      committed: ballot(2),
      wallMs: NOW,
    });
    expect(changed).toBe(true);
  });

  it('promises a ballot again that it has from the stream of another replica, and changes nothing', () => {
    const { state: before } = mergeRespectingPromises(
      state(ballot(2), proposal(2)),
      state(ballot(4), proposal(3), proposal(3)),
    );
    const { state: after, reply, changed } = prepare(before, prepareOf(ballot(4)), known, NOW);
    expect(reply).toMatchObject({ kind: 'promised', ballot: ballot(4), accepted: proposal(3), committed: ballot(3) });
    expect(after).toBe(before);
    expect(changed).toBe(false);
  });

  it('rejects ballots below the promised one, and changes nothing', () => {
    for (const low of [ballot(4, P), ballot(3, Q)]) {
      const before = state(ballot(4, Q));
      const step = prepare(before, prepareOf(low), known, NOW);
      expect(step).toEqual({
        state: before,
        reply: { kind: 'refused', ballot: low, promised: ballot(4, Q) },
        changed: false,
      });
    }
  });
});

describe('accept', () => {
  it('accepts the promised ballot or a higher one, and promises the next ballot with it', () => {
    const { state: after, reply, changed } = accept(state(ballot(4)), acceptOf(proposal(4), ballot(5)), known);
    expect(after).toEqual(state(ballot(5), proposal(4)));
    expect(reply).toEqual({ kind: 'accepted', ballot: ballot(4), promised: ballot(5) });
    expect(changed).toBe(true);
    expect(accept(undefined, acceptOf(proposal(9)), known).state).toEqual(state(ballot(9), proposal(9)));
  });

  it('rejects a ballot below the promised one', () => {
    const before = state(ballot(5), proposal(4));
    const { state: after, reply } = accept(before, acceptOf(proposal(4, 4, 'o.1/x' as typeof P)), known);
    expect(after).toBe(before);
    expect(reply).toMatchObject({ kind: 'refused', promised: ballot(5) });
  });

  it('repeats its reply for a proposal that it has accepted before, and keeps a higher promise', () => {
    const before = state(ballot(9, Q), proposal(4));
    const { state: after, reply, changed } = accept(before, acceptOf(proposal(4), ballot(5)), known);
    expect(after).toBe(before);
    expect(reply).toEqual({ kind: 'accepted', ballot: ballot(4), promised: ballot(9, Q) });
    expect(changed).toBe(false);
  });

  it('promises the next ballot even if it has accepted the proposal before', () => {
    const { state: after, reply } = accept(state(ballot(4), proposal(4)), acceptOf(proposal(4), ballot(5)), known);
    expect(after.promised).toEqual(ballot(5));
    expect(reply).toMatchObject({ kind: 'accepted', promised: ballot(5) });
  });

  it('flags the value before as chosen, if the proposer says so', () => {
    const before = state(ballot(5), proposal(4));
    const { state: after } = accept(before, acceptOf(proposal(5), ballot(6), ballot(4)), known);
    expect(after).toEqual(state(ballot(6), proposal(5), proposal(4)));
    expect(accept(before, acceptOf(proposal(5), null, ballot(3)), known).state.committed).toBeUndefined();
  });
});

describe('a question that has another id for a replica', () => {
  const renewed = (name: string): StoreId => `${name}.${name === 'b' ? 2 : 1}` as StoreId;

  it('is rejected by prepare, accept and query', () => {
    const before = state(ballot(1));
    const steps = [
      prepare(before, prepareOf(ballot(7)), renewed, NOW),
      accept(before, acceptOf(proposal(7)), renewed),
      query(before, { kind: 'query', members: MEMBERS }, renewed, NOW),
    ];
    for (const step of steps)
      expect(step).toEqual({
        state: before,
        reply: { kind: 'stale-member', member: { name: 'b', id: 'b.2' } },
        changed: false,
      });
  });
});

describe('commit', () => {
  it('flags the accepted proposal as chosen, and no other', () => {
    const before = state(ballot(5), proposal(4), proposal(2));
    const { state: after, changed } = commit(before, { kind: 'commit', ballot: ballot(4) });
    expect(after.committed).toBe(before.accepted);
    expect(changed).toBe(true);
    expect(commit(after, { kind: 'commit', ballot: ballot(4) }).changed).toBe(false);
    for (const other of [ballot(3), ballot(5), ballot(2)])
      expect(commit(before, { kind: 'commit', ballot: other })).toMatchObject({ state: before, changed: false });
  });
});

describe('merging the register of another replica', () => {
  it('takes its accepted proposal if no higher ballot is promised here', () => {
    const other = state(ballot(6), proposal(5));
    expect(mergeRespectingPromises(undefined, other).state).toEqual(other);
    expect(mergeRespectingPromises(state(ballot(5), proposal(4)), other).state).toEqual(other);
  });

  it('takes a chosen value even if a higher ballot is promised here', () => {
    const mine = state(ballot(7, Q), proposal(3));
    expect(mergeRespectingPromises(mine, state(ballot(6), proposal(5))).changed).toBe(false);
    const { state: after } = mergeRespectingPromises(mine, state(ballot(6), proposal(5), proposal(4)));
    expect(after).toEqual(state(ballot(7, Q), proposal(4), proposal(4)));
    expect(after.committed).toBe(after.accepted);
  });

  it('changes nothing if this replica has accepted the same proposal', () => {
    const mine = state(ballot(5), proposal(5), proposal(4));
    expect(mergeRespectingPromises(mine, state(ballot(5), proposal(5)))).toMatchObject({ state: mine, changed: false });
    expect(mergeRespectingPromises({ ...mine, isHearsay: true }, state(ballot(5), proposal(5)))).toMatchObject({
      state: mine,
      changed: true,
    });
  });

  it('ignores lower ballots', () => {
    const six = proposal(6);
    const mine = state(ballot(7), six, six);
    expect(mergeRespectingPromises(mine, state(ballot(5), proposal(5), proposal(4)))).toMatchObject({
      state: mine,
      changed: false,
    });
  });
});

describe('bootstrapping a store that replaces a lost one', () => {
  const gather = (...others: RegisterState[]): RegisterState =>
    others.reduce<RegisterState>((before, other) => mergeForRecovery(before, other).state, state(ballot(0)));

  it('takes the highest ballots of all replicas, in any order', () => {
    const one = state(ballot(9, Q), proposal(3));
    const two = state(ballot(6), proposal(5), proposal(2));
    const expected = { promised: ballot(9, Q), accepted: proposal(5), committed: proposal(2), isHearsay: true };
    expect(gather(one, two)).toEqual(expected);
    expect(gather(two, one)).toEqual(expected);
  });

  it('flags the proposal as hearsay until it is chosen, or accepted here', () => {
    const hearsay = gather(state(ballot(9, Q), proposal(5)));
    expect(hearsay.isHearsay).toBe(true);
    expect(accept(hearsay, acceptOf(proposal(5)), known).reply).toMatchObject({ kind: 'refused' });
    expect(accept(hearsay, acceptOf(proposal(9, 6, Q)), known).state.isHearsay).toBe(false);
    expect(commit(hearsay, { kind: 'commit', ballot: ballot(5) }).state.isHearsay).toBe(false);
    const prepared = prepare(hearsay, prepareOf(ballot(10)), known, NOW).reply;
    expect(prepared).toMatchObject({ accepted: proposal(5), isHearsay: true });
    expect(gather(state(ballot(5), proposal(5), proposal(5))).isHearsay).toBe(false);
  });

  it('keeps a proposal that this store has accepted itself', () => {
    const mine = state(ballot(6), proposal(5));
    expect(mergeForRecovery(mine, state(ballot(5), proposal(5)))).toMatchObject({ state: mine, changed: false });
    expect(mergeForRecovery(mine, state(ballot(7), proposal(4))).state).toEqual(state(ballot(7), proposal(5)));
    expect(mergeForRecovery(mine, state(ballot(6), proposal(6))).state.isHearsay).toBe(true);
  });

  it('accepts a hearsay proposal if no higher ballot is promised', () => {
    const hearsay = gather(state(ballot(5), proposal(5)));
    const { state: after, reply, changed } = accept(hearsay, acceptOf(proposal(5)), known);
    expect(after).toEqual(state(ballot(5), proposal(5)));
    expect([reply.kind, changed]).toEqual(['accepted', true]);
  });
});
