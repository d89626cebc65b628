import { describe, expect, it } from 'vitest';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import type { Sequence, StoreId } from '../ids.ts';
import { pausesOf } from '../steps.testing.ts';
import { completed } from '../steps.ts';
import { FieldMap, type Write } from './field-map.ts';

const WRITE: Write = { store: 'us-1.abc' as StoreId, sequence: 1 as Sequence, timeMs: 1 };
const rows = (count: number, rowAt: (at: number) => unknown) => Array.from({ length: count }, (_none, at) => rowAt(at));
const merging = (values: unknown, write?: Write) =>
  FieldMap.merged([{ text: JSON.stringify({ values, counts: [], seen: [['eu-1.abc', 9]] }), write }], EMPTY_VECTOR);

describe('large fields', () => {
  it.each([WRITE, undefined])('are read in steps that grow with their number, also if one is repeated', (write) => {
    const [fewer, more] = [5_000, 20_000].map((count) =>
      pausesOf(
        merging(
          rows(count, () => ['f', 'v']),
          write,
        ),
      ),
    );
    expect(fewer).toBeGreaterThan(50);
    expect(more).toBeLessThan(5 * (fewer as number));
    const fields = completed(
      merging(
        rows(20_000, (at) => ['f', String(at)]),
        write,
      ),
    );
    expect([fields.size, fields.get('f')]).toEqual([1, '0']);
  });

  it('are refused if one claims more concurrent values than a cluster can make', () => {
    expect(() => completed(merging(rows(1_001, (at) => ['f', 'v', 0, at, 1])))).toThrow(RangeError);
  });

  it('are written in steps, in the form that stores keep', () => {
    const long = '"\x01é'.repeat(50_000);
    const values = [['a', '1', 0, 4, 5], [long, long, 0, 4, 5], ...rows(1_000, (at) => [`f${at}`, 'v'])];
    const fields = completed(merging(values));
    expect(completed(fields.text(Infinity))).toBe(JSON.stringify({ values, counts: [], seen: [['eu-1.abc', 9]] }));
    expect(pausesOf(fields.text(Infinity))).toBeGreaterThan(20);
  });

  it('are not written further than the limit on their length', () => {
    const fields = new FieldMap();
    fields.set('f', '\x01'.repeat(4_000_000));
    expect([completed(fields.text(1_000)), pausesOf(fields.text(1_000))]).toEqual([undefined, 2]);
  });
});
