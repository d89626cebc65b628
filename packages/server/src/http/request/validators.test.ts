import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compileValidator, parseQuery, UNDECODABLE_QUERY_MARKER } from './validators.ts';

describe('parseQuery', () => {
  it('reads queries written by URLSearchParams', { tags: 'ci' }, async () => {
    await fc.assert(
      fc.property(fc.dictionary(fc.string({ unit: 'binary' }), fc.string({ unit: 'binary' })), (sent) => {
        const fields = Object.entries(sent).map(([name, value]) => [name.toWellFormed(), value.toWellFormed()]);
        const expected = new Map(fields.map(([name, value]) => [name, value]));
        if (expected.size !== fields.length) return;
        const read = parseQuery(new URLSearchParams(fields).toString());
        expect(new Map(Object.entries(read))).toEqual(expected);
      }),
    );
  });

  it('marks a query that cannot be decoded, and collects repeated names', () => {
    for (const text of ['%', 'a=%FF', '%C3=1', 'a=é', 'a=%ED%A0%80'])
      expect(Object.keys(parseQuery(text))).toContain(UNDECODABLE_QUERY_MARKER);
    expect(parseQuery('a=1&a=2&a=3')).toEqual({ a: ['1', '2', '3'] });
    expect(parseQuery('raw&b=&&c=1=2')).toEqual({ raw: '', b: '', c: '1=2' });
  });

  it('finishes for any text', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: 'binary' }), (text) => {
        expect(parseQuery(text)).toBeTypeOf('object');
      }),
      { numRuns: 2000 },
    );
  });
});

it.each([
  ['key=100%', 'The query must be percent-encoded UTF-8.'],
  ['other=%FF&key=a', 'The query must be percent-encoded UTF-8.'],
  ['key=a&other=%FF', 'The query must be percent-encoded UTF-8.'],
  ['', 'The parameter "key" is missing.'],
])('names the cause if a route with a required parameter gets the query "%s"', (query, message) => {
  const schema = {
    type: 'object',
    properties: { key: { type: 'string' } },
    required: ['key'],
    additionalProperties: false,
  };
  const check = compileValidator({ schema, httpPart: 'querystring' });
  expect(check(parseQuery(query))).toMatchObject({ error: { code: 'INVALID_PARAMETER', message } });
});
