import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { indentJson } from './json-layout.ts';

it('indents like JSON.stringify', async () => {
  await fc.assert(
    fc.property(fc.json(), (json) => {
      expect(indentJson(json)).toBe(JSON.stringify(JSON.parse(json), undefined, 2));
    }),
  );
});

it('keeps the digits of numbers, and escapes in strings', () => {
  expect(indentJson('{"n":12345678901234567890.120,"s":"\\u0041{\\"a,b"}')).toBe(
    '{\n  "n": 12345678901234567890.120,\n  "s": "\\u0041{\\"a,b"\n}',
  );
});
