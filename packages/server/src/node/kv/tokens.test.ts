import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { VECTOR_ENTRIES_MAX } from '@meridian/core/base/request-limits';
import { fieldContext } from '@meridian/core/protocol/context-fields';
import { type Context, OTHER_VALUE_DIGEST_OFFSET, SELECT_BY_DOT } from '@meridian/core/record/causality/context';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { expect, it } from 'vitest';
import type { Seal } from '../../ports/seal.ts';
import { Tokens } from './tokens.ts';

const UNSIGNED: Seal = {
  seal: (_purpose, payload) => Buffer.from(payload).toString('base64url'),
  open: (_purpose, text) => Buffer.from(text, 'base64url'),
};
const KEY = 'k' as RecordKey;
const extraDot = { store: 'us.a' as StoreId, sequence: 7 as Sequence };
const vector = new Map([[extraDot.store, extraDot.sequence]]);
const totals = new Map([[extraDot.store, { sequence: extraDot.sequence, total: 5n }]]);
const fieldTotals = new Map([[OTHER_VALUE_DIGEST_OFFSET + 99, totals]]);

it.each<readonly [string, Context]>([
  ['a version', { vector, extraDot, totals, valueSelector: SELECT_BY_DOT, versionDigest: 2 ** 42 - 1 }],
  ['a version with counts', { vector, extraDot, totals, fieldTotals, valueSelector: SELECT_BY_DOT, versionDigest: 1 }],
  ['a number that is named by its digest', { vector: EMPTY_VECTOR, totals, valueSelector: 1_234 }],
  ['an object that is named by its digest', { vector: EMPTY_VECTOR, totals, fieldTotals, valueSelector: 1_234 }],
])('brings the context of %s back from a client, and on to another node', (_name, context) => {
  const tokens = new Tokens(UNSIGNED);
  expect(tokens.decodeContext(KEY, tokens.signContext(KEY, context))).toEqual(context);
  const { fieldTotals, valueSelector, versionDigest } = context;
  expect(fieldContext.decode(fieldContext.encode(context))).toEqual({ fieldTotals, valueSelector, versionDigest });
});

it.each<readonly [string, Context]>([
  ['a whole key', { vector, totals }],
  ['an object with counts', { vector, totals, fieldTotals }],
  ['a version', { vector, extraDot, totals, valueSelector: SELECT_BY_DOT, versionDigest: 4 }],
])('brings back what the context of %s has inherited', (_name, plain) => {
  const tokens = new Tokens(UNSIGNED);
  const context = { ...plain, inherited: new Map([['eu.a' as StoreId, 3 as Sequence]]) };
  expect(tokens.decodeContext(KEY, tokens.signContext(KEY, context))).toEqual(context);
});

it.each<readonly [string, Context]>([
  ['a value without an end', { vector, incarnation: { firstMs: 1_767_225_600_000, endMs: Number.POSITIVE_INFINITY } }],
  ['a deleted key', { vector, incarnation: { firstMs: 0, endMs: 0 } }],
  ['one of several values', { vector: EMPTY_VECTOR, extraDot, incarnation: { firstMs: 5, endMs: 9 } }],
  ['an object with counts', { vector, totals, fieldTotals, inherited: vector, incarnation: { firstMs: 5, endMs: 9 } }],
])('brings back the incarnation in the context of %s', (_name, context) => {
  const tokens = new Tokens(UNSIGNED);
  expect(tokens.decodeContext(KEY, tokens.signContext(KEY, context))).toEqual(context);
});

it('rejects a context or session that names more stores than nodes can send each other', () => {
  const tokens = new Tokens(UNSIGNED);
  const vectorOf = (length: number) =>
    new Map(Array.from({ length }, (_none, at) => [`s${at}.a` as StoreId, 1 as Sequence]));
  const [largest, tooLarge] = [vectorOf(VECTOR_ENTRIES_MAX), vectorOf(VECTOR_ENTRIES_MAX + 1)];
  expect(tokens.decodeSession(tokens.signSession(largest))).toEqual(largest);
  expect(tokens.decodeContext(KEY, tokens.signContext(KEY, { vector: largest }))).toEqual({ vector: largest });
  expect(() => tokens.decodeSession(tokens.signSession(tooLarge))).toThrow('names more than');
  for (const context of [{ vector: tooLarge }, { vector, inherited: tooLarge }])
    expect(() => tokens.decodeContext(KEY, tokens.signContext(KEY, context))).toThrow('names more than');
});
