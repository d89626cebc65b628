import { describe, expect, it } from 'vitest';
import { TIME_MS_MAX } from '../causality/hybrid-clock.ts';
import { NO_COMPRESSION } from '../values/compressed-value.testing.ts';
import { MERGE_BYTES_MAX } from '../values/merge-json.ts';
import { contentTypeFor } from '../values/object-types.ts';
import type { Edit } from './edit.ts';
import { editValue, type PlainValue } from './edit-value.ts';

const NOW = 1_000.5;
const value = (text: string, more: Partial<PlainValue> = {}): PlainValue => ({
  body: new TextEncoder().encode(text),
  contentType: 'application/json',
  expiresAtMs: null,
  ...more,
});
const edited = (current: PlainValue | undefined, edit: Edit): unknown => {
  const made = editValue(current, edit, NOW, NO_COMPRESSION);
  return typeof made === 'string'
    ? made
    : made.value && { ...made.value, body: new TextDecoder().decode(made.value.body) };
};
const add = (by: number, more: object = {}): Edit => ({ kind: 'increment', by, ttlMs: null, ...more });
const merge = (patch: string): Edit => ({ kind: 'merge', patch: new TextEncoder().encode(patch) });

describe('an increment', () => {
  it('begins at 0, with a TTL of its own', () => {
    expect(edited(undefined, add(-3))).toEqual({ body: '-3', contentType: 'application/json', expiresAtMs: null });
    expect(edited(undefined, add(1, { ttlMs: 50 }))).toMatchObject({ body: '1', expiresAtMs: 1_050 });
    expect(edited(undefined, add(1, { ttlMs: TIME_MS_MAX }))).toMatchObject({ expiresAtMs: TIME_MS_MAX });
  });

  it('keeps the type and the expiry of a number, and is exact', () => {
    const before = value('9007199254740993', { contentType: 'text/plain', expiresAtMs: 9_000 });
    expect(edited(before, add(2, { ttlMs: 50 }))).toEqual({ ...before, body: '9007199254740995' });
  });

  it.each(['', '1.', ' 1', '01', '1e30', '"1"', '{}', `1${'0'.repeat(30)}`])('is rejected for "%s"', (text) => {
    expect(edited(value(text), add(1))).toBe('no-number');
  });

  it('adds fractions in decimal, unless it needs a whole number', () => {
    expect(edited(value('0.1'), add(0.2))).toMatchObject({ body: '0.3' });
    expect(edited(value('1e3'), add(-1e-7))).toMatchObject({ body: '999.9999999' });
    expect(edited(value('1.0'), add(1, { requiresInteger: true }))).toBe('no-number');
  });

  it('stays within its bounds', () => {
    expect(edited(value('5'), add(-5, { min: 0 }))).toMatchObject({ body: '0' });
    expect(edited(value('5'), add(-6, { min: 0 }))).toBe('out-of-bounds');
    expect(edited(value('5'), add(5, { max: 10 }))).toMatchObject({ body: '10' });
    expect(edited(value('5'), add(6, { max: 10 }))).toBe('out-of-bounds');
    expect(edited(undefined, add(1, { min: 2 }))).toBe('out-of-bounds');
  });

  it('makes no number that none could follow', () => {
    expect(edited(value('9'.repeat(30)), add(1))).toBe('out-of-range');
  });
});

describe('a new TTL', () => {
  it('changes nothing else', () => {
    const before = value('any', { contentType: 'text/plain', expiresAtMs: 9_000 });
    expect(edited(before, { kind: 'touch', ttlMs: 500 })).toEqual({ ...before, body: 'any', expiresAtMs: 1_500 });
    expect(edited(before, { kind: 'touch', ttlMs: null })).toEqual({ ...before, body: 'any', expiresAtMs: null });
  });

  it('needs a value', () => {
    expect(edited(undefined, { kind: 'touch', ttlMs: 500 })).toBe('absent');
  });
});

describe('a merge', () => {
  it('changes fields and nothing else', () => {
    const before = value('{"a":1.0}', { contentType: 'application/geo+json', expiresAtMs: 9_000 });
    expect(edited(before, merge('{"b":2}'))).toEqual({ ...before, body: '{"a":1.0,"b":2}' });
  });

  it('deletes a hash with its last field, but leaves an empty JSON object', () => {
    expect(edited(value('{"a":"1"}', { contentType: contentTypeFor('hash') }), merge('{"a":null}'))).toBeUndefined();
    expect(edited(value('{"a":"1"}'), merge('{"a":null}'))).toMatchObject({ body: '{}' });
  });

  it.each(['{"a":', '{"a":"1"}}'])('is rejected for the corrupt hash %s', (text) => {
    expect(edited(value(text, { contentType: contentTypeFor('hash') }), merge('{"b":"2"}'))).toBe('no-object');
  });

  it('needs an object', () => {
    expect(edited(undefined, merge('{"b":2}'))).toBe('absent');
    expect(edited(value('[]'), merge('{"b":2}'))).toBe('no-object');
  });

  it('is rejected for a large value, before or after', () => {
    expect(edited(value('x'.repeat(MERGE_BYTES_MAX + 1)), merge('{}'))).toBe('too-large');
    expect(edited(value(`{"a":"${'x'.repeat(MERGE_BYTES_MAX - 8)}"}`), merge('{"b":2}'))).toBe('too-large');
  });
});
