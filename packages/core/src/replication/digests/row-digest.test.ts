import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { MalformedBytes } from '../../base/bytes.ts';
import { encodeRegister } from '../../consensus/codec/register-codec.ts';
import { ballot, proposal, state } from '../../consensus/paxos/register.testing.ts';
import { encodeRecord } from '../../record/codec/record-codec.ts';
import { dot, record, sibling } from '../../record/entries/record.testing.ts';
import { comparableBytesOf, rowDigest } from './row-digest.ts';

it('compares registers only by the values that they have accepted', () => {
  const agreed = comparableBytesOf(encodeRegister(state(ballot(1), proposal(1))));
  expect(comparableBytesOf(encodeRegister(state(ballot(3), proposal(2, 1), proposal(1))))).toEqual(agreed);
  expect(comparableBytesOf(encodeRegister(state(ballot(3), proposal(2), proposal(1))))).not.toEqual(agreed);
});

it('notices a corrupt record', () => {
  expect(() => comparableBytesOf(encodeRecord(record([sibling(dot('a.1', 1))])).slice(0, -2))).toThrow(MalformedBytes);
});

it('gives another digest to another key, and to other bytes', () => {
  const hash = (input: string | Uint8Array) => BigInt(crc32(input));
  const digestOf = (key: bigint, byte: number) => rowDigest(key, Uint8Array.of(byte), { text: hash, bytes: hash });
  expect(new Set([digestOf(1n, 1), digestOf(2n, 1), digestOf(1n, 2)]).size).toBe(3);
});
