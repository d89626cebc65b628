import { expect, it } from 'vitest';
import { uncompress } from './snappy.ts';

it.each([
  ['one byte', [0b010_01, 3]],
  ['two bytes', [0b101_10, 3, 0]],
  ['four bytes', [0b101_11, 3, 0, 0, 0]],
])('expands a copy that overlaps its own output, with an offset of %s', (_size, copy) => {
  const literal = (text: string) => [(text.length - 1) << 2, ...Buffer.from(text)];
  const block = Buffer.from([14, ...literal('abc'), ...copy, ...literal(' done')]);
  expect(uncompress(block, (bytes) => Buffer.alloc(bytes)).toString()).toBe('abcabcabc done');
});
