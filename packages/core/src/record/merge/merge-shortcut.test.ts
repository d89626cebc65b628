import { describe, expect, it } from 'vitest';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { EMPTY_CONTEXT } from '../causality/context.ts';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import type { VersionedRecord } from '../entries/record.ts';
import { mergeRecords } from './merge.ts';
import { updateRecord } from './update.ts';

const VALUE = { body: new Uint8Array(1), contentType: 'text/plain', expiresAtMs: null, session: EMPTY_VECTOR };
const dotOf = (store: string) => ({ store: `${store}.1` as StoreId, sequence: 1 as Sequence });
const putAt = (store: string, before?: VersionedRecord) => updateRecord(before, undefined, VALUE, dotOf(store), 1);

describe('a merge of a record with one value', () => {
  const first = putAt('us');

  it('takes it without a copy if it has seen all local writes', () => {
    const next = putAt('eu', first);
    expect(mergeRecords(first, next).record).toBe(next);
  });

  it('keeps a concurrent value', () => {
    expect(mergeRecords(first, putAt('eu')).record.siblings).toHaveLength(2);
  });

  it('changes nothing if the store has the write, or has had it', () => {
    expect(mergeRecords(first, first).changed).toBe(false);
    expect(mergeRecords(undefined, first, first.vector).changed).toBe(false);
  });

  it('keeps the local ledger', () => {
    const conflict = updateRecord(first, EMPTY_CONTEXT, VALUE, dotOf('eu'), 1);
    const local = updateRecord(conflict, undefined, VALUE, dotOf('ap'), 1, { keepMs: 1_000 });
    expect(mergeRecords(local, putAt('sa', { ...local, ledger: [] })).record.ledger).toHaveLength(1);
  });
});
