import { describe, expect, it } from 'vitest';
import { draftProblem } from './value-text.ts';

const HASH = { contentType: 'application/json;kind=hash' };
const SET = { contentType: 'application/json;kind=set' };

describe('a changed text', () => {
  it('can be any JSON for a JSON value', () => {
    expect(draftProblem('[1]', {})).toBeUndefined();
    expect(draftProblem('{', {})).toContain('This is no JSON');
  });

  it('must keep the form of a hash or a set', () => {
    expect([draftProblem('{"a":"1"}', HASH), draftProblem('{"a":true}', SET)]).toEqual([undefined, undefined]);
    expect(draftProblem('{"a":"1","":1}', HASH)).toBe('A hash is an object of texts in quotes. Change "".');
    expect(draftProblem('{"a":false}', SET)).toBe('A set is an object whose members are true. Change "a".');
    expect(draftProblem('["a"]', SET)).toBe('A set is an object whose members are true.');
    expect(draftProblem('{}', HASH)).toBe('A hash cannot be empty. Delete the key instead.');
  });
});
