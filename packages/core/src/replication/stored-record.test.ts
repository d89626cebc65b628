import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { StoreId } from '../base/ids.ts';
import { encodeRegister } from '../consensus/codec/register-codec.ts';
import type { ProposerId } from '../consensus/paxos/ballot.ts';
import type { Proposal, RegisterValue } from '../consensus/paxos/register.ts';
import { encodeRecord } from '../record/codec/record-codec.ts';
import { anyRecord, dot, record, sibling, vector } from '../record/entries/record.testing.ts';
import type { Sibling, VersionedRecord } from '../record/entries/record.ts';
import { collectableFromMs } from './stored-record.ts';

const written = (sequence: number, changes: Partial<Sibling> = {}) =>
  sibling(dot('us-1.a', sequence), sequence, changes);
const deadFrom = (stored: VersionedRecord) => collectableFromMs(encodeRecord(stored));

describe('a record is dead', () => {
  it('from 0 if all of it is deleted', () => {
    expect(deadFrom(record([], [], vector({ 'us-1.a': 3 })))).toBe(0);
    expect(deadFrom(record([written(1, { body: null }), written(2, { body: null, expiresAtMs: 500 })]))).toBe(0);
  });

  it('once the last of its values has expired, and never if one has no TTL', () => {
    const first = written(1, { expiresAtMs: 500, contentType: 'image/png', session: vector({ 'eu-1.b': 4 }) });
    const second = written(2, { expiresAtMs: 900 });
    expect(deadFrom(record([first, second, written(3, { body: null })]))).toBe(900);
    expect(deadFrom(record([first, second, written(3)]))).toBeUndefined();
  });

  it('once nothing in its ledger can be restored', () => {
    const entry = { sibling: written(1), hiddenAtMs: 50, keepUntilMs: 700 };
    expect(deadFrom(record([written(2, { body: null })], [entry]))).toBe(700);
    expect(deadFrom(record([written(2, { expiresAtMs: 800 })], [entry]))).toBe(800);
    expect(deadFrom(record([written(2)], [entry]))).toBeUndefined();
  });

  it('exactly when none of its values and ledger entries can be seen', async () => {
    await fc.assert(
      fc.property(anyRecord, (stored) => {
        const ends = [
          ...stored.siblings.map(({ body, expiresAtMs }) => (body === null ? 0 : (expiresAtMs ?? Infinity))),
          ...stored.ledger.map(({ keepUntilMs }) => keepUntilMs),
        ];
        const last = Math.max(0, ...ends);
        expect(deadFrom(stored)).toBe(last === Infinity ? undefined : last);
      }),
      { numRuns: 1000 },
    );
  });
});

describe('a register is dead', () => {
  const proposal = (round: number, changes: Partial<RegisterValue> | null): Proposal => ({
    ballot: { round, proposer: 'us-1.a' as ProposerId },
    value: changes && {
      version: round,
      writer: 'us-1.a' as StoreId,
      timeMs: 1,
      body: Uint8Array.of(1),
      contentType: 'text/plain',
      expiresAtMs: null,
      session: vector({}),
      requests: [],
      ...changes,
    },
  });
  const deadWith = (accepted: Proposal | undefined, committed: Proposal | undefined) =>
    collectableFromMs(
      encodeRegister({
        promised: { round: 9, proposer: 'us-1.a' as ProposerId },
        accepted,
        committed,
        isHearsay: false,
      }),
    );

  it('from 0 if it has no value, or a deleted one', () => {
    expect(deadWith(undefined, undefined)).toBe(0);
    const deleted = proposal(2, { body: null });
    expect(deadWith(deleted, deleted)).toBe(0);
    expect(deadWith(proposal(3, null), deleted)).toBe(0);
  });

  it('once both its accepted and its chosen value have expired', () => {
    expect(deadWith(proposal(3, { body: null }), proposal(2, { expiresAtMs: 500 }))).toBe(500);
    expect(deadWith(proposal(3, { expiresAtMs: 900 }), proposal(2, { expiresAtMs: 500 }))).toBe(900);
    expect(deadWith(proposal(3, {}), proposal(2, { body: null }))).toBeUndefined();
    expect(deadWith(proposal(3, { body: null }), proposal(2, {}))).toBeUndefined();
  });
});

it('bytes that cannot be read count as live', () => {
  for (const bytes of [[], [1], [1, 9], [1, 0, 1, 0], [2], [2, 9], [3, 0, 0, 0]])
    expect(collectableFromMs(Uint8Array.from(bytes))).toBeUndefined();
});
