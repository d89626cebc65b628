import { PAUSE_BYTES } from '@meridian/core/base/json/scanner';
import { describe, expect, it } from 'vitest';
import { finish } from './finish.testing.ts';
import { type ContainerShape, FULL_JSON_SHAPE, JsonPathError, type JsonShape, readJson } from './reader.ts';

const read = (text: string, shape: JsonShape = FULL_JSON_SHAPE) => finish(readJson(Buffer.from(text), shape)).result;
const ENVELOPE: ContainerShape = {
  members: new Map<string, JsonShape>([
    ['value', 'sent'],
    ['ttl', 'plain'],
    ['siblings', { items: { members: new Map([['context', 'plain']]), otherMembers: 'sent' }, isFirstOnly: true }],
  ]),
};
const BATCH: ContainerShape = { members: new Map([['operations', { items: ENVELOPE, max: 2 }]]) };

describe('readJson', () => {
  it('treats __proto__ and constructor like other names', () => {
    const object = read('{"__proto__":{"a":1},"constructor":2}') as Record<string, unknown>;
    expect(Object.keys(object)).toEqual(['__proto__', 'constructor']);
    expect(({} as { a?: number }).a).toBeUndefined();
    expect(() => read('{"constructor":1}', ENVELOPE)).toThrow('unknown field "constructor"');
  });

  it('rejects repeated names at any depth, also if written with escapes', () => {
    expect(() => read('{"a":1,"a":2}')).toThrow('name "a" twice');
    expect(() => read('[{"b":{"a":1,"\\u0061":2}}]')).toThrow('name "a" twice');
    expect(() => read('{"value":1,"value":2}', ENVELOPE)).toThrow('name "value" twice');
    expect(() => read('{"__proto__":1,"__proto__":2}')).toThrow('twice');
  });

  it('returns the bytes that were sent where the shape says so, also with repeated names', () => {
    const { value } = read('{"value": {"a":1.10,"a":2} }', ENVELOPE) as { value: Buffer };
    expect(value.toString()).toBe('{"a":1.10,"a":2}');
  });

  it('builds nothing that the shape does not have', () => {
    expect(read('{"ttl":[[1],{"a":1}],"siblings":{"a":1}}', ENVELOPE)).toEqual({ ttl: [], siblings: {} });
    expect(read('[1,2]', ENVELOPE)).toEqual([]);
    expect(read('"text"', ENVELOPE)).toBe('text');
  });

  it('reads only the first item where the shape says so', () => {
    const siblings = (text: string) => (read(`{"siblings":${text}}`, ENVELOPE) as { siblings: unknown }).siblings;
    expect(siblings('[{"time":[5],"context":"c1"},{"context":"c2"},7]')).toEqual([
      { time: Buffer.from('[5]'), context: 'c1' },
    ]);
    expect(siblings('[]')).toEqual([]);
    expect(() => siblings('[{"context":"c1"},}]')).toThrow('a value was expected');
  });

  it('stops at the first unknown field and at the first item too many, and says where', () => {
    const rejection = (text: string): unknown => {
      try {
        return read(text, BATCH);
      } catch (error) {
        if (error instanceof JsonPathError) return [error.path.join('.'), error.field, error.message];
        throw error;
      }
    };
    expect(rejection('{"operations":[{},{"ttl":1,"more":{,')).toEqual([
      'operations.1',
      'more',
      'has the unknown field "more"',
    ]);
    expect(rejection('{"operations":[{},{},{,')).toEqual(['operations', undefined, 'must not have more than 2 items']);
    const vector: ContainerShape = { otherMembers: 'plain', max: 1 };
    expect(() => read('{"a":1,"b":2,', vector)).toThrow('must not have more than 1 fields');
    const records: ContainerShape = { items: { otherMembers: FULL_JSON_SHAPE, partsMax: 3 } };
    expect(read('[{"a":[1,2]},{"a":[1,2]}]', records)).toHaveLength(2);
    expect(() => read('[{"a":1},{"a":[1,2,{,', records)).toThrow('exceeds the 3 fields and items');
  });

  it('limits the depth', () => {
    const nested = (levels: number) => '['.repeat(levels) + ']'.repeat(levels);
    expect(() => read(nested(200))).not.toThrow();
    expect(() => read(nested(201))).toThrow('200 levels');
    expect(() => read(`{"value":${nested(200)}}`, ENVELOPE)).not.toThrow();
    expect(() => read(`{"value":${nested(201)}}`, ENVELOPE)).toThrow('200 levels');
  });

  it('pauses in all parts of a large text', () => {
    const pausesIn = (text: string, shape: JsonShape) => finish(readJson(Buffer.from(text), shape)).pauses;
    const large = 'a'.repeat(2.5 * PAUSE_BYTES);
    expect(pausesIn(`{"value":"${large}"}`, ENVELOPE)).toBe(2);
    expect(pausesIn(`{"ttl":"${large}"}`, ENVELOPE)).toBe(2);
    expect(pausesIn(`{"siblings":[1,"${large}"]}`, ENVELOPE)).toBe(2);
    expect(pausesIn(`[${'{},'.repeat(PAUSE_BYTES)}1]`, FULL_JSON_SHAPE)).toBe(2);
  });
});
