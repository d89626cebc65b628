// Computes the digest of a stored row, which anti-entropy repair compares between replicas.

import { decodeRegister, encodeRegisterValue, isRegisterBytes } from '../../consensus/codec/register-codec.ts';
import { decodeRecordEagerly } from '../../record/codec/record-codec.ts';

/** Unsigned 64-bit hashes, equal on every node (xxh3-64). */
export interface Hashes64 {
  readonly text: (text: string) => bigint;
  readonly bytes: (bytes: Uint8Array) => bigint;
}

/**
 * The bytes of a stored row on which all replicas of its key must agree. For a record, that is the whole row. For a Paxos
 * register, it is only the last accepted value, because replicas may legitimately differ in the ballot that they promised and
 * in whether they know the value to be chosen. Returns `undefined` if the register has no value.
 * @throws MalformedBytes if the row is corrupt
 */
export function comparableBytesOf(stored: Uint8Array): Uint8Array | undefined {
  if (isRegisterBytes(stored)) {
    const value = decodeRegister(stored).accepted?.value;
    return value ? encodeRegisterValue(value) : undefined;
  }
  // Decoded only to detect corruption.
  decodeRecordEagerly(stored);
  return stored;
}

/** A reused buffer for both hashes that a row's digest combines: that of the key, and that of the content. */
const both = new DataView(new ArrayBuffer(16));
const bytesOfBoth = new Uint8Array(both.buffer);

/** The digest of one row. It includes the hash of the key, so that swapping the records of two keys changes the sum of their digests. */
export function rowDigest(keyHash: bigint, agreed: Uint8Array, hashes: Hashes64): bigint {
  both.setBigUint64(0, keyHash);
  both.setBigUint64(8, hashes.bytes(agreed));
  return hashes.bytes(bytesOfBoth);
}
