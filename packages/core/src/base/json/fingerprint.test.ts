import { expect, it } from 'vitest';
import { jsonFingerprint } from './fingerprint.ts';
import { PAUSE_BYTES } from './scanner.ts';

function run(json: string): { hash: number; pauses: number } {
  const work = jsonFingerprint(new TextEncoder().encode(json));
  for (let pauses = 0; ; pauses++) {
    const step = work.next();
    if (step.done) return { hash: step.value, pauses };
  }
}
const hashOf = (json: string): number => run(json).hash;

/** Each row has the notations of one value. */
const VALUES = [
  ['{"a":1,"b":[{"c":true,"d":null}]}', ' {\n\t"b" : [ {"d":null, "c":true} ],\r\n"a":1 } '],
  ['"aé€😀/"', String.raw`"\u0061\u00E9\u20ac\ud83d\ude00\/"`],
  [String.raw`"\b\f\n\r\t\"\\"`, String.raw`"\u0008\u000c\u000a\u000d\u0009\u0022\u005c"`],
  ['1', '1.0', '1e0', '10E-1', '0.01e+2'],
  ['100.5', '100.50', '1.005e2'],
  ['0', '-0', '0.00', '0e5'],
  ['1200', '12e2', '1200.0'],
  ...['-1', '10', '0.1', '102', '12', '"1"', '"0"', '12345678901234567890', '12345678901234567891'].map((one) => [one]),
  ...['[]', '{}', '[[]]', '[{}]', '[1,2]', '[2,1]', '[[1],2]', '[1,[2]]', '[[1,2]]', 'true', 'false'].map((one) => [
    one,
  ]),
  ...['"a b"', '"ab"', '["a","b"]', String.raw`["a\",\"b"]`, String.raw`"\ud83d"`, String.raw`"\ud83d\n"`].map(
    (one) => [one],
  ),
  ...['{"a":1,"b":2}', '{"a":2,"b":1}', '{"a":{"b":2},"c":1}', '{"a":{"c":1},"b":2}', '{"a":{"b":2,"c":1}}'].map(
    (one) => [one],
  ),
];

it.each(VALUES.filter((notations) => notations.length > 1))('%s has one hash in all notations', (...notations) => {
  expect(new Set(notations.map(hashOf)).size).toBe(1);
});

it('gives different values different hashes', () => {
  expect(new Set(VALUES.map(([json]) => hashOf(json as string))).size).toBe(VALUES.length);
});

it('notices two members that swap their values', () => {
  const texts = Array.from({ length: 2_500 }, (_, at) => `{"a":"${at % 50}","b":"${Math.floor(at / 50)}"}`);
  expect(new Set(texts.map(hashOf)).size).toBe(texts.length);
});

it('has the same hash wherever it pauses', () => {
  const json = String.raw`{"a":"b\ud83d\ude00c","d":[10.50e1]}`;
  for (let before = 1; before < json.length; before++)
    expect(run(`${' '.repeat(PAUSE_BYTES - before)}${json} `)).toEqual({ hash: hashOf(json), pauses: 1 });
  expect(run(`"${'a'.repeat(2 * PAUSE_BYTES)}"`).pauses).toBe(2);
});

it.each(['', '"', '"\\', '"\\u1', '-', '1e', '1..', '}]', '{'.repeat(1_000)])('ends on invalid JSON %#', (text) => {
  expect(hashOf(text)).toBeTypeOf('number');
});

it.each([
  ['1e2', '100', true],
  ['-1.50', '-15e-1', true],
  ['[1,{"a":1,"b":2}]', '[1,{"b":2,"a":1}]', true],
  ['{"a":[1],"b":2}', '{"b":2,"a":[1]}', true],
  ['"\\u0041\\udc00"', '"A\\udc00"', true],
  ['"\\ud83d\\u0041"', '"\\ud83dA"', true],
  ['"\\ud83dxudc00"', '"\\ud83d\\udc00"', false],
  ['"\\ud83d\\ndc00"', '"\\ud83d\\udc00"', false],
  ['[1,2,3]', '[2,1,3]', false],
  ['[1,23]', '[12,3]', false],
])('whether %s and %s have the same hash is %s', (one, other, isSame) => {
  expect(hashOf(one) === hashOf(other)).toBe(isSame);
});
