import { describe, expect, it } from 'vitest';
import type { RecordKey } from '../../base/ids.ts';
import { decodeRegister, encodeRegister } from '../codec/register-codec.ts';
import { accept, mergeRespectingPromises, prepare } from './acceptor.ts';
import { decodeFloor, floorBallot, highestFloor, NO_FLOOR, raisePromiseToFloor, storedOrFloorState } from './floor.ts';
import { mergeRegister } from './merge-register.ts';
import { ballot, proposal, Q, state, value } from './register.testing.ts';
import type { Proposal, RegisterState } from './register.ts';

const floor = { round: 5, version: 9 };
const known = () => undefined;
const KEY = 'locks.1\0door' as RecordKey;

describe('a floor', () => {
  it('is above all ballots of its round, and can be read from its ballot', () => {
    const asked = { kind: 'prepare', members: [] } as const;
    expect(prepare(undefined, { ...asked, ballot: ballot(5, Q) }, known, 0, floor).reply.kind).toBe('refused');
    expect(prepare(undefined, { ...asked, ballot: ballot(6) }, known, 0, floor).reply).toMatchObject({
      kind: 'promised',
      committed: floorBallot(floor),
    });
    expect(decodeFloor(floorBallot(floor))).toEqual(floor);
    expect([decodeFloor(ballot(7)), decodeFloor(null)]).toEqual([NO_FLOOR, NO_FLOOR]);
    expect(highestFloor([floor, { round: 7, version: 2 }])).toEqual({ round: 7, version: 9 });
  });

  it('rejects proposals for a key without a row, and for no other', () => {
    const asked = { kind: 'accept', value: value(1), next: null, members: [], chosen: null } as const;
    expect(accept(undefined, { ...asked, ballot: ballot(5) }, known, floor).reply.kind).toBe('refused');
    for (const held of [state(ballot(4)), state(ballot(4), proposal(3))]) {
      expect(accept(held, { ...asked, ballot: ballot(5) }, known, floor).reply.kind).toBe('accepted');
      expect(storedOrFloorState(floor, held)).toBe(held);
    }
  });

  it('is promised by a row without a value before its register is removed', () => {
    expect(raisePromiseToFloor(state(ballot(4)), floor)).toEqual(state(floorBallot(floor)));
    for (const held of [undefined, state(ballot(6)), state(ballot(4), proposal(3))])
      expect(raisePromiseToFloor(held, floor)).toBeUndefined();
  });
});

/** What is left after the row of another replica was merged. */
function merged(local: RegisterState | undefined, accepted: Proposal, committed?: Proposal): RegisterState | undefined {
  const row = encodeRegister(state(accepted.ballot, accepted, committed));
  const bytes = mergeRegister(KEY, local && encodeRegister(local), row, false, (_key, found) => found, floor, false);
  return bytes && decodeRegister(bytes);
}

describe('a row that may be older than the removal of its key', () => {
  const old = proposal(4);

  it('is not merged, but recorded if it has a value that was chosen', () => {
    expect(merged(undefined, old, old)).toEqual({ ...state(floorBallot(floor)), missed: ballot(4) });
    expect(merged(undefined, old)).toBeUndefined();
    const deleted = { ballot: ballot(4), value: value(4, { body: null }) };
    expect(merged(undefined, deleted, deleted)).toBeUndefined();
  });

  it('does not replace the record of a later one', () => {
    const noted = { ...state(floorBallot(floor)), missed: ballot(4) };
    const earlier = proposal(3);
    expect(merged(noted, earlier, earlier)).toBeUndefined();
    const later = proposal(5);
    expect(merged(noted, later, later)?.missed).toEqual(ballot(5));
  });

  it('is recorded until the replica accepts a value', () => {
    const noted = { ...state(floorBallot(floor)), missed: ballot(4) };
    const promising = { kind: 'prepare', ballot: ballot(7), members: [] } as const;
    expect(prepare(noted, promising, known, 0, floor).state.missed).toEqual(ballot(4));
    expect(mergeRespectingPromises(noted, state(ballot(8))).state.missed).toEqual(ballot(4));
    const asked = {
      kind: 'accept',
      ballot: ballot(7),
      value: value(1),
      next: null,
      members: [],
      chosen: null,
    } as const;
    expect(accept(noted, asked, known, floor).state.missed).toBeUndefined();
    const above = proposal(6);
    const taken = merged(noted, above, above);
    expect([taken?.accepted?.ballot, taken?.missed]).toEqual([ballot(6), undefined]);
  });
});

describe('a chosen value below the floor, beside a later proposal', () => {
  const [old, later] = [proposal(3), proposal(7, 10)];
  const merged = (local: RegisterState | undefined, incoming: RegisterState) => {
    const stored = local && encodeRegister(local);
    const bytes = mergeRegister(KEY, stored, encodeRegister(incoming), false, (_key, held) => held, floor, false);
    const { accepted, committed, missed } = decodeRegister(bytes ?? stored!);
    return { accepted: accepted?.ballot, committed: committed?.ballot, missed };
  };

  it('is not shown, whichever row has that proposal', () => {
    expect(merged(state(ballot(7), later), state(ballot(3), old, old))).toEqual({ accepted: later.ballot });
    expect(merged(undefined, state(ballot(7), later, old))).toEqual({ accepted: later.ballot });
  });

  it('is recorded as missed if the proposal is rejected', () => {
    expect(merged(state(ballot(8)), state(ballot(7), later, old))).toEqual({ missed: old.ballot });
  });

  it('is taken by a store that has accepted it', () => {
    expect(merged(state(ballot(3), old), state(ballot(7), later, old)).committed).toEqual(old.ballot);
  });
});
