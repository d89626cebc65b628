import { expect, it } from 'vitest';
import { parseRow } from './row.ts';
import { parseRowTtl } from './row-ttl.ts';

it.each([
  ['a key that comes twice', '{"key":"x","value":1,"key":"a"}', {}, 1],
  ['a value in the field "ttl"', '{"id":"a","ttl":5}', { key: ['id'], value: 'ttl' }, 5],
  ['a time that may be about anything', '{"id":"a","n":1,"expiresAt":"x"}', { key: ['id'], value: 'n' }, 1],
  [
    'fields like those of a failed row',
    String.raw`{"code":"a","row":"{\"key\":"}`,
    { key: ['code'] },
    { row: '{"key":' },
  ],
  [
    'a row that could not be read before',
    String.raw`{"code":"INVALID_ROW","row":"{\"id\":\"a\"}"}`,
    { key: ['id'] },
    {},
  ],
])('writes %s under the prefix, and without a TTL', (_what, text, flags, value) => {
  const row = parseRow(text, 'p:', flags);
  expect('operation' in row && JSON.parse(row.operation)).toEqual({ op: 'put', key: 'p:a', value });
});

it.each([
  ['null', 'not a JSON object'],
  ['[1]', 'not a JSON object'],
  ["{'key':1}", 'double quotes'],
  ['{"key":null,"value":1}', 'a string or a number'],
  ['{"key":7,"name":1}', 'has no "value"'],
  ['{"key":7,"value":1,"ttl":"soon"}', 'The "ttl" must be'],
])('rejects the row %s', (text, problem) => {
  expect(parseRow(text, '')).toEqual({ problem: expect.stringContaining(problem) });
});

it.each([
  ['60.0', '', { ttl: 60 }],
  ['1.5h', '', { ttl: 5_400 }],
  ['60.000', '', { problem: expect.stringContaining('"60.000"') }],
  ['1500ms', '', { problem: expect.stringContaining('"1500ms"') }],
  [' ', 'null', { expiresAt: null }],
  ['', ' 2030-01-02 03:04:05+01', { expiresAt: '2030-01-02T03:04:05+01:00' }],
  ['', '2030-01-02 03:04:05 -0530', { expiresAt: '2030-01-02T03:04:05-05:30' }],
  ['', '2030-01-02 03:04:05', { expiresAt: '2030-01-02 03:04:05' }],
])('reads the TTL "%s" and the end "%s" as %j', (ttl, end, fields) => {
  expect(parseRowTtl(ttl, end)).toEqual(fields);
});

it.each(['key', 'k\\u0065y', '\\u006Bey'])('keeps a row under the prefix if it has a second "%s"', (name) => {
  const { operation } = parseRow(`{"key":"a","value":1,"${name}":"b"}`, 'tenant/') as { operation: string };
  expect(JSON.parse(operation)).toEqual({ op: 'put', key: 'tenant/b', value: 1 });
});
