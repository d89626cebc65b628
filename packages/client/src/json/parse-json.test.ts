import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseWithPlainNames } from './parse-json.ts';

const text = fc.string({ unit: fc.constantFrom('a', '1', '\\', '\n', '"', ':', ' ', '\u0001', 'é'), maxLength: 3 });
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    text,
    fc.integer(),
    fc.array(tie('value'), { maxLength: 3 }),
    fc.dictionary(fc.oneof(text, fc.constant('__proto__')), tie('value'), { maxKeys: 4 }),
  ),
}));

it('reads what was written, with its fields in order', async () => {
  await fc.assert(
    fc.property(value, fc.constantFrom(0, 1), (written, indent) => {
      const read = parseWithPlainNames(JSON.stringify(written, null, indent));
      expect(JSON.stringify(read)).toBe(JSON.stringify(written));
    }),
  );
});

it('takes the last of two spellings of a name, and revives the values', () => {
  const doubled = (_name: string, found: unknown) => (typeof found === 'number' ? 2 * found : found);
  expect(parseWithPlainNames('{"a":1,"\\u0061" :2,"\\n":[3]}', doubled)).toEqual({ a: 4, '\n': [6] });
});

it('rejects invalid JSON', () => {
  expect(() => parseWithPlainNames('{"\\x":1}')).toThrow(SyntaxError);
});
