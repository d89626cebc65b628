import { crc32 } from 'node:zlib';
import { ByteReader, ByteWriter, MalformedBytes } from '@meridian/core/base/bytes';
import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { CacheEntry, CacheLease, CacheLookup } from '../../ports/cache.ts';

/*
 * Encodes and decodes the values in the Redis cache in front of a store. A value is one of:
 * - An *entry*, which caches a key's record (kind R), or the fact that it has no record (kind N). Its *claims* say,
 *   per store, up to which sequence that store's writes had been merged when the record was cached. The *own claim* is
 *   the one for the store that this cache serves.
 * - A *lease* (kind L): a placeholder stored after a cache miss, which permits its holders to fill the key.
 *
 * Each value starts with the fields that the cache's Lua scripts compare, as decimal digits, which Lua can read:
 *   kind | sequence | own claim | time     1 + 3 x 16 characters
 * A lease then has its token. An entry has its claims, its key, its record, and a CRC-32 of all preceding bytes. The
 * key is included so that the reply to another request is never used by mistake.
 */
const DIGITS = 16;
export const HEADER_BYTES = 1 + 3 * DIGITS;
const CHECKSUM_BYTES = 4;
const [ZERO, RECORD, NONE, LEASE] = Buffer.from('0RNL') as Buffer & readonly [number, number, number, number];

const writer = new ByteWriter();
/** Consecutive entries often have the same claims. */
const encodedClaims = new WeakMap<VersionVector, Uint8Array>();

export function encodeEntry(store: StoreId, key: RecordKey, entry: CacheEntry): Buffer {
  const { record, sequence, claims, atMs } = entry;
  const header = `${record ? 'R' : 'N'}${formatDigits(sequence)}${formatDigits(claims.get(store) ?? 0)}${formatDigits(atMs)}`;
  const keyBytes = Buffer.byteLength(key);
  const vector = encodeClaims(claims);
  const checksumAt = HEADER_BYTES + vector.length + 2 + keyBytes + (record?.length ?? 0);
  const value = Buffer.allocUnsafe(checksumAt + CHECKSUM_BYTES);
  let at = value.write(header, 0, 'latin1');
  value.set(vector, at);
  at = value.writeUInt16BE(keyBytes, at + vector.length);
  at += value.write(key, at);
  if (record) value.set(record, at);
  value.writeUInt32BE(crc32(value.subarray(0, checksumAt)), checksumAt);
  return value;
}

/** Encodes the lease that a reader stores after a cache miss. `knownSequence`: the latest that the reader knows. */
export function encodeLease(knownSequence: Sequence, token: string): string {
  return `L${formatDigits(knownSequence)}${formatDigits(0)}${formatDigits(0)}${token}`;
}

/** Decodes the result of a lookup. Returns an empty result if the value is corrupt, has another format, or belongs to another key. */
export function decodeLookup(key: RecordKey, value: Buffer): CacheLookup {
  const [kind] = value;
  const sequence = parseDigits(value, 1);
  const atMs = parseDigits(value, 1 + 2 * DIGITS);
  if (sequence === undefined || atMs === undefined) return {};
  if (kind === LEASE) return { lease: value.toString('latin1', HEADER_BYTES) as CacheLease };
  if (kind !== RECORD && kind !== NONE) return {};
  const checksummedBytes = value.subarray(0, -CHECKSUM_BYTES);
  if (crc32(checksummedBytes) !== value.readUInt32BE(checksummedBytes.length)) return {};
  try {
    return decodeEntryLookup(key, checksummedBytes, kind === RECORD, sequence as Sequence, atMs);
  } catch (error) {
    if (error instanceof MalformedBytes) return {};
    throw error;
  }
}

function decodeEntryLookup(
  key: RecordKey,
  value: Buffer,
  hasRecord: boolean,
  sequence: Sequence,
  atMs: number,
): CacheLookup {
  const vectorBytes = new ByteReader(value.subarray(HEADER_BYTES)).blob();
  const vector = new ByteReader(vectorBytes);
  const claims = new Map<StoreId, Sequence>();
  for (let left = vector.count(); left > 0; left--)
    claims.set(vector.shortText() as StoreId, vector.varint() as Sequence);
  const keyAt = vectorBytes.byteOffset - value.byteOffset + vectorBytes.length;
  if (keyAt + 2 > value.length) return {};
  const recordAt = keyAt + 2 + value.readUInt16BE(keyAt);
  if (recordAt > value.length || value.toString('utf8', keyAt + 2, recordAt) !== key) return {};
  return { entry: { record: hasRecord ? value.subarray(recordAt) : undefined, sequence, claims, atMs } };
}

function encodeClaims(claims: VersionVector): Uint8Array {
  const cachedBytes = encodedClaims.get(claims);
  if (cachedBytes) return cachedBytes;
  writer.varint(claims.size);
  for (const [store, sequence] of claims) {
    writer.shortText(store);
    writer.varint(sequence);
  }
  const vector = writer.take();
  writer.blob(vector);
  const encoded = writer.take();
  encodedClaims.set(claims, encoded);
  return encoded;
}

function formatDigits(value: number): string {
  return String(value).padStart(DIGITS, '0');
}

function parseDigits(value: Buffer, from: number): number | undefined {
  let result = 0;
  for (let at = from; at < from + DIGITS; at++) {
    // Also covers the end of the value, where `digit` is NaN.
    const digit = (value[at] as number) - ZERO;
    if (!(digit >= 0 && digit <= 9)) return undefined;
    result = 10 * result + digit;
  }
  return result;
}
