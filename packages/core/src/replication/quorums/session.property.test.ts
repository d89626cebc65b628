import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Sequence, StoreId } from '../../base/ids.ts';
import {
  covers,
  descends,
  EMPTY_VECTOR,
  sameVector,
  sequenceIn,
  type VersionVector,
  withDot,
} from '../../record/causality/version-vector.ts';
import { anyRecord, anyVector, dot, record, sibling, vector } from '../../record/entries/record.testing.ts';
import { coversSession, type SessionToken, tokenAfterRead } from './session.ts';

const all = () => true;
const claimsOf = (claims: VersionVector) => (store: StoreId) => sequenceIn(claims, store);
const anyWrite = fc.tuple(fc.constantFrom('a.1', 'b.1', 'us.7'), fc.integer({ min: 1, max: 9 })) as fc.Arbitrary<
  [string, number]
> as fc.Arbitrary<[StoreId, Sequence]>;

describe('coversSession', () => {
  it('is true exactly if this replica has merged everything in the token', async () => {
    await fc.assert(
      fc.property(anyVector, anyVector, (claims, token) => {
        expect(coversSession(claimsOf(claims), token, all)).toBe(descends(claims, token));
      }),
    );
    expect(coversSession(() => 0, EMPTY_VECTOR, all)).toBe(true);
  });

  it('ignores stores that hold no replica of the key', () => {
    const token = vector({ 'us-1.aa': 5, 'eu-1.bb': 7 });
    const claims = claimsOf(vector({ 'us-1.aa': 5 }));
    expect(coversSession(claims, token, (name) => name === 'us-1')).toBe(true);
    expect(coversSession(claims, token, (name) => name === 'eu-1')).toBe(false);
  });

  it('is false if writes of a lost store are missing, even if its replacement is covered', () => {
    const claims = claimsOf(vector({ 'us-1.new': 100 }));
    expect(coversSession(claims, vector({ 'us-1.old': 5 }), all)).toBe(false);
  });

  it('stays true for an earlier token of the same session', async () => {
    await fc.assert(
      fc.property(anyVector, anyVector, anyRecord, (claims, token, read) => {
        const longer = tokenAfterRead(token, read);
        if (coversSession(claimsOf(claims), longer, all))
          expect(coversSession(claimsOf(claims), token, all)).toBe(true);
        expect(coversSession(claimsOf(longer), token, all)).toBe(true);
      }),
    );
  });
});

describe('a session token', () => {
  it('never loses an entry', async () => {
    const step = fc.oneof(fc.option(anyRecord, { nil: undefined }), anyWrite);
    await fc.assert(
      fc.property(anyVector, fc.array(step, { maxLength: 8 }), (start, steps) => {
        let token: SessionToken = start;
        for (const each of steps) {
          const before = new Map(token);
          token = Array.isArray(each)
            ? withDot(token, { store: each[0], sequence: each[1] })
            : tokenAfterRead(token, each);
          expect(descends(token, before)).toBe(true);
        }
      }),
    );
  });

  it('contains, after a read, the values and what their writers had seen, and nothing else', async () => {
    await fc.assert(
      fc.property(anyVector, anyRecord, (token, read) => {
        const after = tokenAfterRead(token, read);
        for (const value of read.siblings) {
          expect(covers(after, value.dot)).toBe(true);
          expect(descends(after, value.session)).toBe(true);
        }
        for (const [store, sequence] of after) {
          const known = [token, read.vector, ...read.siblings.map((value) => value.session)].map((of) =>
            sequenceIn(of, store),
          );
          expect(sequence).toBe(Math.max(...known));
        }
      }),
    );
  });

  it('makes whoever reads a reply also see the question, which is under another key', () => {
    const question = record([sibling(dot('us.1', 3))]);
    const asked = tokenAfterRead(EMPTY_VECTOR, question);
    const response = record([sibling(dot('eu.1', 9), 1, { session: asked })]);
    const reader = tokenAfterRead(EMPTY_VECTOR, response);
    expect(coversSession(claimsOf(vector({ 'eu.1': 9 })), reader, all)).toBe(false);
    expect(coversSession(claimsOf(vector({ 'eu.1': 9, 'us.1': 3 })), reader, all)).toBe(true);
  });

  it('contains, after a write, that write and what it had before', async () => {
    await fc.assert(
      fc.property(anyVector, anyWrite, (token, [store, sequence]) => {
        const after = withDot(token, { store, sequence });
        expect(sequenceIn(after, store)).toBe(Math.max(sequenceIn(token, store), sequence));
        const others = (of: VersionVector) => new Map([...of].filter(([name]) => name !== store));
        expect(sameVector(others(after), others(token))).toBe(true);
      }),
    );
  });

  it('does not change if a read finds nothing', () => {
    const token = vector({ a: 1 });
    expect(tokenAfterRead(token, undefined)).toBe(token);
  });
});
