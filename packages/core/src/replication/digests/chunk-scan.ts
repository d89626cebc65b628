// The rules for scanning rows into chunks: where a chunk ends, and how a row contributes to its digests and usage stats.

import { namespaceIdOf, type RecordKey } from '../../base/ids.ts';
import type { Replica } from '../../cluster/placement/by-distance.ts';
import { isIdempotencyRecordKey } from '../../consensus/transactions/idempotency-records.ts';
import { countsInQuotaUntilMs, lengthAfterIntentsResolve, uncompressedRowLength } from '../stored-record.ts';
import type { Chunk } from './chunk-list.ts';
import type { PeerDigests } from './peer-digests.ts';
import { comparableBytesOf, type Hashes64, rowDigest } from './row-digest.ts';

/**
 * The average number of keys in a chunk, a range of adjacent keys whose digest stores compare in anti-entropy repair. If the digests
 * differ, the stores compare every key of the chunk. Each chunk takes about 400 bytes of memory, and 8 more per peer.
 */
export const CHUNK_KEYS = 512;

/**
 * Whether a key ends a chunk. Chunks are ranges of about `keys` adjacent keys, with one digest each. Only the key's hash decides, so stores
 * with the same keys have the same chunk boundaries, and a new key changes only one or two chunks.
 */
export function endsChunk(keyHash: bigint, keys: number): boolean {
  return keyHash % BigInt(keys) === 0n;
}

/** The size of a row for usage stats: the client's key without the namespace id, plus the row with its values uncompressed. */
export function bytesOfRow(key: RecordKey, stored: Uint8Array): number {
  return (
    key.length - namespaceIdOf(key).length - 1 + (lengthAfterIntentsResolve(stored) ?? uncompressedRowLength(stored))
  );
}

export interface ScanRules {
  readonly hashes: Hashes64;
  /** The average number of keys in a chunk: `CHUNK_KEYS`, or fewer in tests. */
  readonly chunkKeys: number;
  /** Returns the stores that hold a key. */
  readonly replicas: (key: RecordKey) => readonly Replica[];
  readonly digests: PeerDigests;
  readonly onCorrupt: (key: RecordKey) => void;
}

/**
 * Adds a row to a chunk's digests and stats, or subtracts it if `sign` is -1. A value that has expired by `wallMs` does
 * not count towards the keys and bytes, but it stays in the digest for as long as its row exists.
 * @throws MalformedBytes
 */
export function applyRowToChunk(
  chunk: Chunk,
  { key, keyHash, record }: { readonly key: RecordKey; readonly keyHash: bigint; readonly record: Uint8Array },
  sign: 1 | -1,
  { hashes, replicas, digests }: ScanRules,
  wallMs: number,
): void {
  // Only the part of a row on which all replicas must agree is digested. A register without a value has no such part.
  const comparedBytes = comparableBytesOf(record);
  if (!comparedBytes) return;
  const digest = rowDigest(keyHash, comparedBytes, hashes);
  digests.add(chunk, replicas(key), sign > 0 ? digest : -digest);

  // `untilMs` is the row's expiry time: 0 if it is deleted, and infinity if it has no TTL. No row in the stats expires
  // before `chunk.expiresAtMs`. Say that this is 12:00, and the row expires at 11:00:
  // - Subtracting the row changes no stats, because it cannot have been counted.
  // - Adding the row counts it only if it has not expired yet, and then lowers `chunk.expiresAtMs` to 11:00.
  const untilMs = countsInQuotaUntilMs(key, record);
  if (untilMs < chunk.expiresAtMs && (sign < 0 || untilMs <= wallMs)) return;
  chunk.expiresAtMs = Math.min(chunk.expiresAtMs, untilMs);
  chunk.bytes += sign * bytesOfRow(key, record);
  // A row that only remembers a transaction's outcome for retries takes space, but is not a client's key.
  if (isIdempotencyRecordKey(key)) return;
  chunk.keys += sign;
  if (Number.isFinite(untilMs)) chunk.expiring += sign;
}
