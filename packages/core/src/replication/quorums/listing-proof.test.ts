import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Sequence, StoreId, StoreName } from '../../base/ids.ts';
import { encodeRegister } from '../../consensus/codec/register-codec.ts';
import { ballot, proposal, state, value } from '../../consensus/paxos/register.testing.ts';
import type { Proposal, RegisterState } from '../../consensus/paxos/register.ts';
import { encodeRecord } from '../../record/codec/record-codec.ts';
import type { VersionedRecord } from '../../record/entries/record.ts';
import { findProvenValue, mayOmitFromListing, type ProvenValue } from './listing-proof.ts';

const TWO = { required: 2 };
const NAMES = ['a', 'b', 'c'] as StoreName[];
const four = proposal(4);
const five = proposal(5);
const known = state(ballot(4), four, four);

/** Of three replicas, in their order; nothing of one whose page has no such row, or did not come. */
function shown(rows: readonly (Uint8Array | undefined)[]): ReadonlyMap<StoreName, Uint8Array> {
  return new Map(rows.flatMap((bytes, at) => (bytes ? [[NAMES[at] as StoreName, bytes] as const] : [])));
}

function registers(...states: readonly (RegisterState | undefined)[]): ProvenValue | undefined {
  return findProvenValue(shown(states.map((one) => one && encodeRegister(one))), TWO);
}

function versionOf(proven: ProvenValue | undefined): number | undefined {
  return proven?.record?.siblings[0]?.dot.sequence;
}

describe('the listing pages of several replicas prove the value of a register', () => {
  it('if one knows it to be chosen, and a majority has accepted nothing higher', () => {
    expect(versionOf(registers(known, known))).toBe(4);
    expect(versionOf(registers(known, state(ballot(4), four)))).toBe(4);
    expect(versionOf(registers(known, state(ballot(3), proposal(3)), undefined))).toBe(4);
    expect(versionOf(registers(state(ballot(5), five), known, known))).toBe(4);
    expect(versionOf(registers(state(ballot(5), five, five), known, known))).toBe(5);
  });

  it('but not if a higher ballot may be chosen', () => {
    expect(registers(known, state(ballot(5), five))).toBeUndefined();
    expect(registers(known, state(ballot(5), five), state(ballot(5), five))).toBeUndefined();
    expect(registers(known, state(ballot(5), five, four))).toBeUndefined();
    expect(registers(known, { ...state(ballot(5), five), isHearsay: true })).toBeUndefined();
  });

  it('but not if all have accepted it and none knows it to be chosen: a store may have been lost since', () => {
    expect(registers(state(ballot(4), four), state(ballot(4), four), state(ballot(4), four))).toBeUndefined();
  });

  it('but not without a majority', () => {
    expect(registers(known, undefined, undefined)).toBeUndefined();
  });

  it('and that a key was deleted, but not a value that may have expired', () => {
    const of = (changes: Parameters<typeof value>[1]): RegisterState => {
      const chosen = { ballot: ballot(4), value: value(4, changes) };
      return state(ballot(4), chosen, chosen);
    };
    const gone = of({ body: null });
    expect(registers(gone, gone)?.record?.siblings[0]?.body).toBeNull();
    expect(registers(of({ expiresAtMs: 9 }), of({ expiresAtMs: 9 }))).toBeUndefined();
    expect(versionOf(registers(of({ body: null, expiresAtMs: 9 }), of({ body: null, expiresAtMs: 9 })))).toBe(4);
  });
});

describe('the listing pages of several replicas prove a record', () => {
  const written = (by: string, sequence: number): VersionedRecord => {
    const dot = { store: by as StoreId, sequence: sequence as Sequence };
    const sibling = { dot, timeMs: 1, body: null, contentType: '', expiresAtMs: null, session: new Map() };
    return { vector: new Map([[dot.store, dot.sequence]]), siblings: [sibling], ledger: [] };
  };
  const records = (...of: readonly (VersionedRecord | undefined)[]): ProvenValue | undefined =>
    findProvenValue(shown(of.map((one) => one && encodeRecord(one))), TWO);
  const one = written('a.1', 1);
  const two = written('a.1', 2);
  const other = written('b.1', 1);

  it('if a majority has it, and no other shows anything newer', () => {
    expect(records(one, one)).toEqual({ record: one });
    expect(records(one, two, two)).toEqual({ record: two });
    expect(records(two, undefined, two)).toEqual({ record: two });
  });

  it('but not otherwise: it would have to be written back first', () => {
    expect(records(one, two)).toBeUndefined();
    expect(records(one, one, two)).toBeUndefined();
    expect(records(one, other)).toBeUndefined();
    expect(records(one, one, other)).toBeUndefined();
    expect(records(undefined, two)).toBeUndefined();
  });
});

describe('deleted keys that replicas leave out', () => {
  const someStores = fc.subarray([0, 1, 2]);
  /** Proposals in the order of their ballots: what they write, who has accepted them, and who was notified if they were chosen. */
  const proposals = fc.array(fc.record({ isTombstone: fc.boolean(), acceptedBy: someStores, toldTo: someStores }), {
    maxLength: 5,
  });

  it('are absent if no page of a majority shows them', async () => {
    let leftOut = 0;
    await fc.assert(
      fc.property(proposals, (made) => {
        const rounds = made.map((one, at) => {
          const written: Proposal = {
            ballot: ballot(at + 1),
            value: value(at + 1, one.isTombstone ? { body: null } : {}),
          };
          return { ...one, written, isChosen: one.acceptedBy.length >= TWO.required };
        });
        const last = rounds.findLast(({ isChosen }) => isChosen);
        const rows = NAMES.map((_name, store) => {
          const accepted = rounds.filter(({ acceptedBy }) => acceptedBy.includes(store));
          const known = accepted.findLast(({ isChosen, toldTo }) => isChosen && toldTo.includes(store));
          const { written } = accepted.at(-1) ?? {};
          return encodeRegister(state(written?.ballot ?? ballot(1), written, known?.written));
        });
        if (rows.filter(mayOmitFromListing).length < TWO.required) return;
        leftOut += 1;
        expect(last?.isTombstone).toBe(true);
      }),
      { numRuns: 2_000 },
    );
    expect(leftOut).toBeGreaterThan(50);
  });
});
