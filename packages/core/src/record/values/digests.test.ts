import { expect, it } from 'vitest';
import { digestOfJson } from './digests.ts';

const digestOf = (text: string) => digestOfJson(new TextEncoder().encode(text));

it('objects that differ in white space and in the order of their members have one digest', () => {
  expect(digestOf('{ "b": {"d":[1], "c":" "}, "a":1 }')).toBe(digestOf('{"a":1,"b":{"c":" ","d":[1]}}'));
});

it('objects whose members differ only a little have different digests', () => {
  const digests = new Set<number>();
  for (let x = 0; x < 100; x++) for (let y = 0; y < 100; y++) digests.add(digestOf(JSON.stringify({ x, y })));
  expect(digests.size).toBe(10_000);
});
