import { describe, expect, it } from 'vitest';
import { findDraftProblem, SHOWN_LENGTH_MAX, toDownloadBlob, toShownValue } from './value-text.ts';

const HASH = { contentType: 'application/json;kind=hash' };
const SET = { contentType: 'application/json;kind=set' };

describe('a changed text', () => {
  it('can be any JSON for a JSON value', () => {
    expect(findDraftProblem('[1]', {})).toBeUndefined();
    expect(findDraftProblem('{', {})).toContain('Invalid JSON');
  });

  it('must keep the form of a hash or a set', () => {
    expect([findDraftProblem('{"a":"1"}', HASH), findDraftProblem('{"a":true}', SET)]).toEqual([undefined, undefined]);
    expect(findDraftProblem('{"a":"1","":1}', HASH)).toBe('A hash must be an object of strings. Change "".');
    expect(findDraftProblem('{"a":false}', SET)).toBe('A set must be an object whose members are true. Change "a".');
    expect(findDraftProblem('["a"]', SET)).toBe('A set must be an object whose members are true.');
    expect(findDraftProblem('{}', HASH)).toBe('A hash cannot be empty. Delete the key instead.');
  });
});

describe('a value', () => {
  const WRITE = { region: 'us', time: '' };
  const bytes = (binary: string) =>
    ({ ...WRITE, value: btoa(binary), encoding: 'base64', contentType: 'image/png' }) as const;

  it.each([
    ['json', { ...WRITE, value: ['é'] }, '[\n  "é"\n]', '["é"]', 'application/json'],
    ['text', { ...WRITE, value: 'é', contentType: 'text/plain' }, 'é', 'é', 'text/plain'],
    ['bytes', bytes('\n ~\x7f'), `000000  ${'0a 20 7e 7f'.padEnd(48)} · ~·`, '\n ~\x7f', 'image/png'],
  ])('is shown as %s, and saved as it is stored', async (kind, seen, text, stored, type) => {
    const file = toDownloadBlob(seen);
    expect(toShownValue(seen)).toEqual({ kind, text, bytes: file.size, isWhole: true });
    expect([await file.text(), file.type]).toEqual([stored, type]);
  });

  it('that is long is shown in part, or without indentation', () => {
    const whole = toShownValue(bytes('x'.repeat(4_096)));
    expect(whole.isWhole).toBe(true);
    expect(toShownValue(bytes('x'.repeat(4_097)))).toEqual({ ...whole, bytes: 4_097, isWhole: false });
    expect(toShownValue({ ...WRITE, value: ['x'.repeat(SHOWN_LENGTH_MAX)] }).text.slice(0, 3)).toBe('["x');
  });
});
