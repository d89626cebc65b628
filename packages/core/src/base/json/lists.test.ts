import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { pausesOf } from '../coroutine.testing.ts';
import { runToCompletion, STEP_LENGTH } from '../coroutine.ts';
import { parseLists } from './lists.ts';

const parsed = (text: string) => runToCompletion(parseLists(text, 100_000));
const LONG_ROW = `["${'x'.repeat(STEP_LENGTH)}"]`;

describe('an object of long lists', () => {
  it('is parsed as by JSON.parse', async () => {
    const cell = fc.oneof(fc.integer(), fc.string({ unit: fc.constantFrom(...'"\\[]{},a\n'.split('')) }));
    const rows = fc.array(fc.array(cell, { maxLength: 5 }), { maxLength: 5 });
    await fc.assert(
      fc.property(rows, rows, fc.nat(1), (some, few, indent) => {
        const many = Array.from({ length: 300 }, () => [...some, ['x'.repeat(500)]]).flat();
        const text = JSON.stringify({ few, many, 'a[': 1, none: [] }, null, indent);
        expect(JSON.stringify(parsed(text), null, indent)).toBe(text);
      }),
      { numRuns: 20 },
    );
  });

  it('is parsed in steps, and no further than its limit on rows', () => {
    const text = JSON.stringify({ rows: Array.from({ length: 90_000 }, () => ['a', 'b']) });
    expect(pausesOf(parseLists(text, 90_000))).toBe(Math.ceil(text.length / STEP_LENGTH));
    expect(() => runToCompletion(parseLists(text, 89_999))).toThrow(RangeError);
  });

  it.each([
    ['a comma that is left over', `{"a":[${LONG_ROW},]}`],
    ['a missing end', `{"a":[${LONG_ROW}]`],
    ['a wrong bracket', `{"a":[${LONG_ROW}}}`],
    ['deep lists', `{"a":[[${LONG_ROW}]]}`],
    ['a row without end', `{"a":[[${'1,'.repeat(STEP_LENGTH)}1]]}`],
    ['many fields', `{${'"a":1,'.repeat(STEP_LENGTH)}"a":1}`],
  ])('is rejected with %s', (_what, text) => {
    expect(() => parsed(text)).toThrow(SyntaxError);
  });
});
