import { describe, expect, it } from 'vitest';
import { JsonError } from '../../base/json/scanner.ts';
import { MERGE_BYTES_MAX, mergeJson, PATCH_FIELDS_MAX } from './merge-json.ts';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const merged = (target: string, patch: string, removeWith?: string): string | undefined => {
  const result = mergeJson(bytes(target), bytes(patch), removeWith);
  return result && new TextDecoder().decode(result);
};

describe('a merge patch', () => {
  it('stores null if a string removes fields, however that is escaped', () => {
    const patch = '{"a":null,"b":"\\u002d","c":{"d":null,"e":"-"},"f":["-"],"g":"--"}';
    expect(merged('{"a":1,"b":2}', patch, '-')).toBe('{"a":null,"c":{"d":null},"f":["-"],"g":"--"}');
  });

  // RFC 7396, appendix A, where target and patch are objects.
  it.each([
    ['{"a":"b"}', '{"a":"c"}', '{"a":"c"}'],
    ['{"a":"b"}', '{"b":"c"}', '{"a":"b","b":"c"}'],
    ['{"a":"b"}', '{"a":null}', '{}'],
    ['{"a":"b","b":"c"}', '{"a":null}', '{"b":"c"}'],
    ['{"a":["b"]}', '{"a":"c"}', '{"a":"c"}'],
    ['{"a":"c"}', '{"a":["b"]}', '{"a":["b"]}'],
    ['{"a":{"b":"c"}}', '{"a":{"b":"d","c":null}}', '{"a":{"b":"d"}}'],
    ['{"a":[{"b":"c"}]}', '{"a":[1]}', '{"a":[1]}'],
    ['{"e":null}', '{"a":1}', '{"e":null,"a":1}'],
    ['{}', '{"a":{"bb":{"ccc":null}}}', '{"a":{"bb":{}}}'],
  ])('changes %s with %s as the standard says', (target, patch, result) => {
    expect(merged(target, patch)).toBe(result);
  });

  it('keeps the bytes of all that it does not name, and of new values', () => {
    const target = '{ "id": 12345678901234567890.10, "z" :[ 1e400 , "\\u00e9"], "a":{"x": 0.10, "y":1 } }';
    expect(merged(target, '{"a":{"y":1.000},"n":[null, 98765432109876543210]}')).toBe(
      '{ "id": 12345678901234567890.10, "z" :[ 1e400 , "\\u00e9"], "a":{"x": 0.10, "y":1.000 }, "n":[null, 98765432109876543210] }',
    );
  });

  it('puts new members on lines of their own where the others are', () => {
    expect(merged('{\n  "a": 1,\n  "b": 2\n}', '{"b":null,"c": 3}')).toBe('{\n  "a": 1,\n  "c": 3\n}');
  });

  it('finds names however they are written', () => {
    expect(merged('{"\\u0061":1,"é":2,"%41":3}', '{"a":null,"\\u00e9":4,"%41":5}')).toBe('{"é":4,"%41":5}');
    expect(merged('{"__proto__":{"a":1},"length":1}', '{"__proto__":{"b":2},"toString":3}')).toBe(
      '{"__proto__":{"a":1,"b":2},"length":1,"toString":3}',
    );
  });

  it('changes both members of the same name', () => {
    expect(merged('{"a":1,"b":2,"a":{"c":3}}', '{"a":{"d":4}}')).toBe('{"a":{"d":4},"b":2,"a":{"c":3,"d":4}}');
    expect(merged('{"a":1,"b":2,"a":{"c":3}}', '{"a":null}')).toBe('{"b":2}');
  });

  it.each(['1', '[]', 'null', '', 'text', '{"a":1', '{"a":1}}', '{"a" 1}', '{"a":01}', '{,"a":1}'])(
    'finds no object in %s',
    (target) => {
      expect(merged(target, '{"a":1}')).toBeUndefined();
    },
  );

  it('must be an object itself', () => {
    expect(() => merged('{}', '[]')).toThrow(JsonError);
    expect(() => merged('{}', '{} 1')).toThrow(JsonError);
  });

  it('reaches as deep as JSON may be nested', () => {
    const nested = (depth: number, value: string): string => '{"a":'.repeat(depth) + value + '}'.repeat(depth);
    expect(merged(nested(199, '{"b":1}'), nested(199, '{"c":2}'))).toBe(nested(199, '{"b":1,"c":2}'));
    expect(() => merged('{}', nested(201, '1'))).toThrow(JsonError);
  });

  it('is rejected where a text would be too large, also if it is repeated in the result', () => {
    const value = (length: number): string => `{"a":"${'x'.repeat(length - 8)}"}`;
    expect(merged(value(MERGE_BYTES_MAX), '{"a":1}')).toBe('{"a":1}');
    expect(() => merged(value(MERGE_BYTES_MAX), '{"b":1}')).toThrow(RangeError);
    expect(() => merged('{}', value(MERGE_BYTES_MAX + 1))).toThrow(RangeError);
    const repeating = `{${'"a":1,'.repeat(100_000)}"a":1}`;
    expect(() => merged(repeating, value(100_000))).toThrow(RangeError);
    const fields = (count: number): string =>
      `{"a":{${Array.from({ length: count - 1 }, (_, at) => `"${at}":1`).join()}}}`;
    expect(merged('{}', fields(PATCH_FIELDS_MAX))).toBe(fields(PATCH_FIELDS_MAX));
    expect(() => merged('{}', fields(PATCH_FIELDS_MAX + 1))).toThrow(RangeError);
  });
});
