import { expect, it } from 'vitest';
import { ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import { P } from '../paxos/register.testing.ts';
import { readAttempt, skipAttempt, writeAttempt } from './attempt-codec.ts';

const keys = Array.from({ length: 100 }, (_none, at) => `größe-${at}`);
const LARGE = { id: 'life/9', proposer: P, keys, rounds: keys.map(() => 7) };

function bytesOf(attempt: typeof LARGE, writer = new ByteWriter()): Uint8Array {
  writeAttempt(writer, attempt);
  return writer.take();
}

const read = (bytes: Uint8Array) => readAttempt(new ByteReader(bytes));

it('decodes a large attempt only once', () => {
  expect(read(bytesOf(LARGE))).toEqual(LARGE);
  expect(read(bytesOf(LARGE))).toBe(read(bytesOf({ ...LARGE })));
});

it('does not take other bytes for an attempt that it remembers', () => {
  const [bytes, other] = [bytesOf(LARGE), { ...LARGE, rounds: LARGE.rounds.with(-1, 8) }];
  read(bytes);
  expect(() => skipAttempt(new ByteReader(bytes.subarray(0, -1)))).toThrow(MalformedBytes);
  expect(() => skipAttempt(new ByteReader(bytes.with(-2, 0xff)))).toThrow('not UTF-8');
  expect(read(bytesOf(other))).toEqual(other);
});

it('leaves nothing in the writer when it rejects an attempt', () => {
  const writer = new ByteWriter();
  writer.uint8(1);
  expect(() => writeAttempt(writer, { ...LARGE, rounds: [] })).toThrow(RangeError);
  expect(bytesOf({ ...LARGE }, writer)).toEqual(bytesOf(LARGE));
});
