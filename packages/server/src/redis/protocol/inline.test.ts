import { expect, it } from 'vitest';
import { parseInlineCommand } from './inline.ts';

it.each([
  [' set\ta  "" \r', ['set', 'a', '']],
  [String.raw`"\x4A\n\r\t\"\\"`, ['J\n\r\t"\\']],
  [String.raw`'\'a\' \n'`, ["'a' \\n"]],
  ['get "a', undefined],
  ['get "a"b', undefined],
])('reads %j as %j', (line, words) => {
  expect(parseInlineCommand(line)).toEqual(words);
});
