import { describe, expect, it } from 'vitest';
import { pausesOf } from '../../base/coroutine.testing.ts';
import { runToCompletion } from '../../base/coroutine.ts';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { FieldMap, type LegacyFieldWrite } from './field-map.ts';

const WRITE: LegacyFieldWrite = { store: 'us-1.abc' as StoreId, sequence: 1 as Sequence, timeMs: 1 };
const rows = (count: number, rowAt: (at: number) => unknown) => Array.from({ length: count }, (_none, at) => rowAt(at));
const merging = (values: unknown, write?: LegacyFieldWrite) =>
  FieldMap.merged([{ text: JSON.stringify({ values, counts: [], seen: [['eu-1.abc', 9]] }), write }]);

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
    const fields = runToCompletion(
      merging(
        rows(20_000, (at) => ['f', String(at)]),
        write,
      ),
    );
    expect([fields.names().length, fields.get('f')]).toEqual([1, '0']);
  });

  it('are rejected if one claims more concurrent values than a cluster can make', () => {
    expect(() => runToCompletion(merging(rows(1_001, (at) => ['f', 'v', 0, at, 1])))).toThrow(RangeError);
  });
});

describe('the stored form of fields', () => {
  const entriesOf = (...versions: readonly (readonly [stored: object, write?: LegacyFieldWrite])[]) => {
    const texts = versions.map(([stored, write]) => ({ text: JSON.stringify({ counts: [], ...stored }), write }));
    const fields = runToCompletion(FieldMap.merged(texts));
    return Object.fromEntries(fields.names().map((name) => [name, fields.get(name)]));
  };

  it('is read with its values and counts', () => {
    const stored = JSON.parse(
      '{"values":[["name","Ada",0,4,1000],["city","Kyoto"]],"counts":[["visits","2",0,4,1000],["visits","1"]],"seen":[["us-1.abc",4]]}',
    ) as object;
    expect(entriesOf([stored])).toEqual({ name: 'Ada', city: 'Kyoto', visits: '3' });
  });

  it('is merged by field: what one version has removed goes, the later value wins, and counts add up', () => {
    const seen = [['ap-1.abc', 4]];
    const [kept, gone] = [
      ['kept', 'v', 0, 4, 1],
      ['gone', 'v', 0, 4, 1],
    ];
    const us = {
      values: [kept, ['city', 'Rome']],
      counts: [
        ['visits', '1', 0, 4, 1],
        ['visits', '10'],
      ],
      seen,
    };
    const eu = {
      values: [kept, gone, ['city', 'Oslo'], ['new', 'v']],
      counts: [
        ['visits', '1', 0, 4, 1],
        ['visits', '100'],
      ],
      seen,
    };
    const later = { ...WRITE, store: 'eu-1.abc' as StoreId, timeMs: 9 };
    const merged = { kept: 'v', city: 'Oslo', new: 'v', visits: '111' };
    expect([entriesOf([us, WRITE], [eu, later]), entriesOf([eu, later], [us, WRITE])]).toEqual([merged, merged]);
  });
});

it.each([
  [1, 'v'],
  ['f', 1],
  ['f', 'v', 0, '1', 1],
  ['f', 'v', 0, 1, '1'],
])('a stored field with a wrong type is corrupt (%#)', (...entry) => {
  expect(() => runToCompletion(merging([entry]))).toThrow('corrupt');
});
