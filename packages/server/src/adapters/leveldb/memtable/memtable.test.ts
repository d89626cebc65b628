import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import type { CommittedRow, KeylessRow, StoreState } from '../../commit-batch.ts';
import { Memtable } from './memtable.ts';

const START: StoreState = { id: 's.1' as StoreId, sequence: 9 as Sequence, positions: new Map(), notes: new Map() };

const rowAt = (sequence: number): KeylessRow => ({ sequence: sequence as Sequence, record: new Uint8Array() });

describe('the rows of a log segment', () => {
  it('counts removals as it does rows: they take memory, and must be sorted and handed over too', () => {
    const rows = new Memtable(START);
    const removed = Array.from({ length: 9 }, (_none, at) => ({
      key: `n.1\0k${at}` as RecordKey,
      replaced: rowAt(at + 1),
    }));
    rows.addCommit({ rows: [], removed, after: START });
    expect(rows.keyCount).toBe(9);
    expect(rows.keysAdded).toBe(-9);
  });

  it('holds of a key that was written over the latest row only, in its place', () => {
    const rows = new Memtable(START);
    const writes = [
      { key: 'a', replaced: rowAt(1) },
      { key: 'b', replaced: rowAt(2) },
      { key: 'a', replaced: rowAt(10) },
      { key: 'c', replaced: undefined },
      { key: 'b', replaced: rowAt(11) },
    ] as Pick<CommittedRow, 'key' | 'replaced'>[];
    writes.forEach((write, at) => {
      const row = { ...write, sequence: (10 + at) as Sequence, record: new Uint8Array(100 + at) };
      rows.addCommit({ rows: [row], removed: [], after: START });
    });
    expect([...rows.rowsAfter(0 as Sequence)].map(({ key, sequence }) => [key, sequence])).toEqual([
      ['a', 12],
      ['c', 13],
      ['b', 14],
    ]);
    expect([...rows.rowsAfter(12 as Sequence)]).toHaveLength(2);
    expect({ count: rows.keyCount, bytes: rows.recordBytes }).toEqual({ count: 3, bytes: 102 + 103 + 104 });
    // What the trees hold, not the rows that they never got.
    expect([...rows.all()].map(({ replacedSequence }) => replacedSequence)).toEqual([1, 2, 0]);
  });

  it('gives back rows of any length under any key, and tells a removed key from an unknown one', () => {
    const rows = new Memtable(START);
    const lengths = [0, 1, 100, 8_000, 8_200, 32_768, 300_000];
    const written = Array.from({ length: 3_000 }, (_none, at) => ({
      key: `${at % 2 ? 'город😀' : 'x'.repeat(at % 900)}${at}` as RecordKey,
      sequence: (2 ** 40 + at) as Sequence,
      record: new Uint8Array(at < 70 ? (lengths[at % lengths.length] as number) : at % 50).fill(at),
      replaced: undefined,
    }));
    rows.addCommit({ rows: written, removed: [{ key: 'gone' as RecordKey, replaced: rowAt(1) }], after: START });
    const differing = written.filter(({ key, sequence, record }) => {
      const found = rows.get(key);
      return found?.sequence !== sequence || Buffer.compare(found.record, record) !== 0;
    });
    expect(differing.map(({ key }) => key)).toEqual([]);
    expect([rows.get('gone' as RecordKey), rows.get('never' as RecordKey)]).toEqual([null, undefined]);
  });
});
