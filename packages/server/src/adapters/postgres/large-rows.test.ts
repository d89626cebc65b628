import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import type { CommitChanges } from '../commit-batch.ts';
import { LARGE_RECORD_BYTES, LARGE_ROWS_BYTES_MAX, LargeRowCache } from './large-rows.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

const STATE = { id: 'us' as StoreId, version: 1, transaction: 'first' };

function commit(rows: LargeRowCache, key: string, record: Uint8Array, replaced?: Uint8Array): void {
  const row = { key, sequence: 1, record, replaced: replaced && { sequence: 0, record: replaced } };
  rows.lookUp([]).onCommit(STATE, { rows: [row], removed: [] } as unknown as CommitChanges);
}

function has(rows: LargeRowCache, key: string): boolean {
  return rows.lookUp([key as RecordKey]).cacheParameters !== undefined;
}

function usedBytes(): number {
  // The second collection waits until the first has freed its buffers.
  collectGarbage();
  collectGarbage();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

it('retains no more than its limit, although each row refers to much more', { tags: ['ci'] }, () => {
  const rows = new LargeRowCache();
  const bases = new WeakMap<Uint8Array, Uint8Array>();
  const before = usedBytes();
  for (let at = 0; at < 2_500; at++) {
    const request = Buffer.alloc(2 * LARGE_RECORD_BYTES);
    const [record, replaced] = [request.subarray(LARGE_RECORD_BYTES), Buffer.alloc(LARGE_RECORD_BYTES)];
    bases.set(record, replaced);
    commit(rows, JSON.stringify(`${at}`.padEnd(LARGE_RECORD_BYTES)).toUpperCase().slice(1, 100), record, replaced);
  }
  const share = (usedBytes() - before) / LARGE_ROWS_BYTES_MAX;
  expect(share).toBeGreaterThan(0.8);
  expect(share).toBeLessThan(1.05);
  // Keeps both alive during the measurement.
  expect([has(rows, 'none'), bases.has(Buffer.alloc(0))]).toEqual([false, false]);
});

it('evicts the row that was not used for the longest time', () => {
  const rows = new LargeRowCache();
  const keys = ['a', 'b', 'c', 'd', 'e'];
  const record = Buffer.alloc(LARGE_ROWS_BYTES_MAX / keys.length);
  for (const key of keys.slice(0, -1)) commit(rows, key, record);
  rows.lookUp(['a' as RecordKey]).fillInCachedRecords(STATE, [[Buffer.from('a'), 1 as Sequence, null]]);
  commit(rows, 'e', record);
  expect(keys.filter((key) => has(rows, key))).toEqual(['a', 'c', 'd', 'e']);
});

it('drops a copy when its row is small, huge or gone', () => {
  const rows = new LargeRowCache();
  const keys = ['small', 'huge', 'removed', 'absent', 'unchanged'];
  for (const key of keys) commit(rows, key, Buffer.alloc(LARGE_RECORD_BYTES));
  commit(rows, 'small', Buffer.alloc(LARGE_RECORD_BYTES - 1));
  commit(rows, 'huge', Buffer.alloc(LARGE_ROWS_BYTES_MAX / 2));
  rows.lookUp([]).onCommit(STATE, { rows: [], removed: [{ key: 'removed' }] } as unknown as CommitChanges);
  rows.lookUp(['absent' as RecordKey]).fillInCachedRecords(STATE, []);
  expect(keys.filter((key) => has(rows, key))).toEqual(['unchanged']);
});

const LARGE = { key: 'a' as RecordKey, sequence: 1 as Sequence, record: Buffer.alloc(LARGE_RECORD_BYTES) };

it.each([false, true])('keeps the rows of statements in flight unless it was cleared meanwhile (%s)', (isCleared) => {
  const rows = new LargeRowCache();
  const recalled = rows.lookUp([]);
  if (isCleared) rows.clear();
  recalled.fillInCachedRecords(STATE, [[Buffer.from('read'), 1, LARGE.record]]);
  recalled.onCommit(STATE, { rows: [LARGE], removed: [] } as unknown as CommitChanges);
  expect([has(rows, 'read'), has(rows, 'a')]).toEqual([!isCleared, !isCleared]);
});

it('drops only the copies that differ from the rows of a scan', () => {
  const rows = new LargeRowCache();
  for (const key of ['a', 'corrupted']) commit(rows, key, LARGE.record);
  const others = ['uncached', 'corrupted'].map((key) => ({ ...LARGE, key: key as RecordKey, record: Buffer.of(1) }));
  rows.evictIfDifferent([LARGE, ...others]);
  expect([has(rows, 'a'), has(rows, 'corrupted')]).toEqual([true, false]);
});

it('fills in an omitted record only from the copy with its key and sequence', () => {
  const rows = new LargeRowCache();
  for (const key of ['a', 'b']) commit(rows, key, Buffer.alloc(LARGE_RECORD_BYTES, key));
  const { fillInCachedRecords } = rows.lookUp(['a', 'b'] as RecordKey[]);
  expect(fillInCachedRecords(STATE, [[Buffer.from('b'), 1, null]]).get('b' as RecordKey)?.record[0]).toBe(
    'b'.charCodeAt(0),
  );
  expect(() => fillInCachedRecords(STATE, [[Buffer.from('b'), 2, null]])).toThrow('omits only');
});
