import { type NamespaceId, type RecordKey, recordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import type { CacheEntry } from '../../ports/cache.ts';
import { ChangedKeys } from './changed-keys.ts';

const STORE = 'us-1.abc' as StoreId;
const at = (sequence: number): Sequence => sequence as Sequence;
const keyOf = (name: string): RecordKey => recordKey('default.1' as NamespaceId, name);
const A = keyOf('a');

/** An entry that was read when the store had reached `claimed`: a record in the row of `sequence`, or none. */
function entry(sequence: number, claimed: number, record: Uint8Array | undefined = new Uint8Array(1)): CacheEntry {
  return { record, sequence: at(sequence), claims: new Map([[STORE, at(claimed)]]), atMs: 0 };
}

describe('changed keys', () => {
  it('accept an entry that is the last change, or was read after it', () => {
    const changed = new ChangedKeys(at(0));
    changed.recordChange(A, at(7));
    changed.recordChange(A, at(5));
    expect(changed.isCurrent(STORE, A, entry(7, 3))).toBe(true);
    expect(changed.isCurrent(STORE, A, entry(5, 7))).toBe(true);
    expect(changed.isCurrent(STORE, A, entry(5, 6))).toBe(false);
    expect(changed.isCurrent(STORE, keyOf('b'), entry(1, 1))).toBe(true);
  });

  it('distinguish a record from its removal, though both have the same sequence', () => {
    const changed = new ChangedKeys(at(0));
    changed.recordRemoval(A, at(7));
    expect(changed.isCurrent(STORE, A, entry(7, 7))).toBe(false);
    expect(changed.isCurrent(STORE, A, { ...entry(7, 7), record: undefined })).toBe(true);
    expect(changed.isCurrent(STORE, A, entry(8, 7))).toBe(true);
  });

  it('accept nothing from before the first known change', () => {
    const changed = new ChangedKeys(at(100));
    expect(changed.isCurrent(STORE, A, entry(3, 99))).toBe(false);
    expect(changed.isCurrent(STORE, A, entry(3, 100))).toBe(true);
    changed.recordChange(A, at(60));
    changed.markCompleteFrom(at(50));
    expect(changed.isCurrent(STORE, A, entry(3, 59))).toBe(false);
    expect(changed.isCurrent(STORE, A, entry(60, 50))).toBe(true);
    expect(changed.isCurrent(STORE, keyOf('b'), entry(3, 50))).toBe(true);
    expect(changed.isCurrent(STORE, keyOf('b'), entry(3, 49))).toBe(false);
  });

  it('rarely count a key as changed that is not', () => {
    const changed = new ChangedKeys(at(0));
    for (let count = 1; count <= 2_000; count++) changed.recordChange(keyOf(`written ${count}`), at(count));
    const taken = Array.from({ length: 10_000 }, (_, count) => keyOf(`read ${count}`)).filter(
      (key) => !changed.isCurrent(STORE, key, entry(0, 0)),
    );
    expect(taken.length).toBeLessThan(200);
  });
});
