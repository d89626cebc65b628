import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { mergeJson } from './merge-json.ts';

/** RFC 7396, section 2, on parsed values. */
function oracle(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return patch;
  const result = new Map(isObject(target) ? Object.entries(target) : []);
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) result.delete(name);
    else result.set(name, oracle(result.get(name), value));
  }
  return Object.fromEntries(result);
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Numbers become texts, so that all their digits are compared. */
const parsed = (text: string): unknown => JSON.parse(text.replaceAll(/-?\d[\d.eE+-]*/g, '"$&"')) as unknown;

/** Names in several spellings, but not `"\\\\"`: after that, `JSON.parse` of Node 26 misreads other escapes. Some of them occur twice in an object. */
const name = fc.constantFrom('"a"', '"\\uabcd"', '"\uabcd"', '""', '"é"', '"__proto__"', '"\\n"');
const space = fc.constantFrom('', '', ' ', '\n  ');
const leaf = fc.constantFrom(
  'null',
  'true',
  '"t, }"',
  '1',
  '1.0',
  '-10.00e+5',
  '123456789012345678901234567890',
  '[]',
  '{}',
);
const { object } = fc.letrec<{ value: string; object: string }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 5 },
    leaf,
    tie('object'),
    fc.array(tie('value'), { maxLength: 3 }).map((items) => `[${items.join(',')}]`),
  ),
  object: fc
    .array(
      fc.tuple(space, name, space, space, tie('value'), space).map((parts) => parts.toSpliced(3, 0, ':').join('')),
      { maxLength: 5 },
    )
    .map((members) => `{${members.join(',')}}`),
}));

describe('a merge patch', () => {
  it('gives what the standard says, with all digits', async () => {
    await fc.assert(
      fc.property(object, object, (target, patch) => {
        const result = mergeJson(new TextEncoder().encode(target), new TextEncoder().encode(patch));
        expect(parsed(new TextDecoder().decode(result))).toEqual(oracle(parsed(target), parsed(patch)));
      }),
      { numRuns: 2000 },
    );
  });

  it('changes no byte that it does not name, except for space before commas', async () => {
    const compact = (text: string) => text.replaceAll(/\s+,/g, ',');
    await fc.assert(
      fc.property(object, (target) => {
        const result = mergeJson(new TextEncoder().encode(target), new TextEncoder().encode('{"new":null}'));
        expect(compact(new TextDecoder().decode(result))).toBe(compact(target));
      }),
    );
  });
});
