import { JSON_DEPTH_MAX, JsonError, PAUSE_BYTES } from '@meridian/core/base/json/scanner';
import { describe, expect, it } from 'vitest';
import { finish } from './finish.testing.ts';
import { checkJson as checking } from './reader.ts';

const checkJson = (bytes: Uint8Array) => finish(checking(bytes));

const fits = (text: string | Buffer): boolean => {
  try {
    checkJson(Buffer.from(text as string));
    return true;
  } catch (error) {
    if (error instanceof JsonError) return false;
    throw error;
  }
};

describe('checkJson', () => {
  it.each([
    '0',
    '-0',
    '1.5e+10',
    '1E5',
    '"a\\u00e9\\n"',
    '[]',
    '{}',
    ' {"a" : [1, true ,null]} \r\n',
    '"\u007f"',
    '{"a":1,"a":2}',
    '"\\ud800"',
    '1e999',
  ])('accepts %s', (text) => {
    expect(fits(text)).toBe(true);
  });

  it.each([
    '',
    ' ',
    '01',
    '+1',
    '.5',
    '1.',
    '1e',
    '-',
    'NaN',
    'tru',
    'nulll',
    "'a'",
    '"a',
    '"\\x"',
    '"\\u12g4"',
    '"\t"',
    '[1,]',
    '{"a":1,}',
    '{a:1}',
    '{"a"}',
    '[1 2]',
    '1 2',
    '[',
    '{',
    ']',
    '\ufeff1',
    '/**/1',
    '[1}',
  ])('rejects %j', (text) => {
    expect(fits(text)).toBe(false);
  });

  it.each([
    [[0x22, 0xff, 0x22]],
    [[0x22, 0xc0, 0xaf, 0x22]],
    [[0x22, 0xed, 0xa0, 0x80, 0x22]],
    [[0x22, 0xe2, 0x82, 0x22]],
  ])('rejects bytes that are not UTF-8: %j', (bytes) => {
    expect(() => checkJson(Buffer.from(bytes))).toThrow(/UTF-8/);
  });

  it('limits the depth', () => {
    const nested = (levels: number) => '['.repeat(levels) + ']'.repeat(levels);
    expect(fits(nested(JSON_DEPTH_MAX))).toBe(true);
    expect(() => checkJson(Buffer.from(nested(JSON_DEPTH_MAX + 1)))).toThrow('nested more than 200 levels deep');
    expect(() => checkJson(Buffer.from('{"a":'.repeat(100_000)))).toThrow('nested more than 200 levels deep');
  });

  it.each([
    ['items', '[', '[],', '[]]'],
    ['members', '{', '"a":{"b":[1]},', '"a":1}'],
    ['open arrays and objects', '[{"a":[', '{"b":1},', '1]}]'],
    ['a text', '"', 'a\\"', '"'],
    ['a text in an object', '[{"a":"', 'plain text ', '"},2]'],
    ['a number of digits', '[', '1234567,', '0]'],
  ])('pauses within %s, and goes on there', (_what, start, part, end) => {
    const text = start + part.repeat((3.5 * PAUSE_BYTES) / part.length) + end;
    expect(checkJson(Buffer.from(text)).pauses).toBe(3);
    for (const wrong of [text.slice(0, -1), `${text}1`, `${text.slice(0, -end.length)}\u0001${end}`])
      expect(() => checkJson(Buffer.from(wrong))).toThrow('is not JSON');
  });

  it('reports the position of the error without quoting the text', () => {
    expect(() => checkJson(Buffer.from('{"secret":tru}'))).toThrow('is not JSON: a value was expected at byte 10');
  });
});
