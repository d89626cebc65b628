import { expect, it } from 'vitest';
import { ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import { vector } from '../entries/record.testing.ts';
import { readCausalMetadata, writeCausalMetadata } from './causal-metadata-codec.ts';

const PLAIN = {
  incarnation: { firstMs: 5, lastMs: 5 },
  seen: vector({}),
  disputedPathDigests: [],
  winDigests: [],
  foldedMs: 0,
};

it.each([
  { incarnation: { firstMs: 0, lastMs: 5 } },
  { seen: vector({ a: 1 }) },
  { disputedPathDigests: [7] },
  { winDigests: [0] },
  { foldedMs: 8 },
])('causal metadata keeps %o', (given) => {
  const writer = new ByteWriter();
  writeCausalMetadata(writer, { ...PLAIN, ...given }, 9);
  expect(readCausalMetadata(new ByteReader(writer.take()), 9)).toEqual({ ...PLAIN, ...given });
});

it.each([
  ['an incarnation from before 1970', [20]],
  ['a needless long form', [1, 0, 0, 0, 0]],
  ['a win before a disputed field', [1, 0, 0, 0, 2, 2 ** 43, 7]],
])('causal metadata with %s is rejected', (_name, numbers) => {
  const writer = new ByteWriter();
  for (const number of numbers) writer.varint(number);
  expect(() => readCausalMetadata(new ByteReader(writer.take()), 9)).toThrow(MalformedBytes);
});
