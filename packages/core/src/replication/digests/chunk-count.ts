import { MalformedBytes } from '../../base/bytes.ts';
import { namespaceIdOf, type RecordKey } from '../../base/ids.ts';
import type { Replica } from '../../cluster/placement/by-distance.ts';
import { isIdempotencyRecordKey } from '../../consensus/transactions/idempotency-records.ts';
import { countedUntilMs, plainLengthOf, transactedLengthOf } from '../stored-record.ts';
import type { Chunk } from './chunk-list.ts';
import { agreedBytes, type Hashes64, rowDigest } from './row-digest.ts';

/**
 * The average number of keys in a chunk, a range of adjacent keys whose digest stores compare in anti-entropy repair. If the digests
 * differ, the stores compare every key of the chunk. Each chunk takes about 300 bytes of memory.
 */
export const CHUNK_KEYS = 512;

/**
 * Whether a key ends a chunk. Chunks are ranges of about `keys` adjacent keys, with one digest each. Only the key's hash decides, so stores
 * with the same keys have the same chunk boundaries, and a new key changes only one or two chunks.
 */
export function endsChunk(keyHash: bigint, keys: number): boolean {
  return keyHash % BigInt(keys) === 0n;
}

/** The size of a row for usage figures: the client's key without the namespace id, plus the row with its values uncompressed. */
export function bytesOfRow(key: RecordKey, stored: Uint8Array): number {
  return key.length - namespaceIdOf(key).length - 1 + (transactedLengthOf(stored) ?? plainLengthOf(stored));
}

export interface CountRules {
  readonly hashes: Hashes64;
  /** The average number of keys in a chunk: `CHUNK_KEYS`, or fewer in tests. */
  readonly chunkKeys: number;
  /** Returns the replicas of a key. Equal lists must be the same array object, because a chunk's digests are kept in a `Map` by list. */
  readonly replicas: (key: RecordKey) => readonly Replica[];
  readonly onDamaged: (key: RecordKey) => void;
}

/** Computes the digests, number of keys and size of one chunk from its rows, which must be added in the order of their keys. */
export class ChunkCount {
  readonly #rules: CountRules;
  readonly #wallMs: number;
  readonly #digests = new Map<readonly Replica[], bigint>();
  #keys = 0;
  #bytes = 0;
  #expiring = 0;
  #expiresAtMs = Number.POSITIVE_INFINITY;

  /**
   * Values that have expired by `wallMs` do not count towards the number of keys and bytes. They are still included in the digests, for as
   * long as their rows exist.
   */
  constructor(rules: CountRules, wallMs: number) {
    this.#rules = rules;
    this.#wallMs = wallMs;
  }

  /** Adds the next row. Returns whether its key is the last of the chunk. */
  add(key: RecordKey, stored: Uint8Array): boolean {
    const { hashes, chunkKeys, replicas, onDamaged } = this.#rules;
    const keyHash = hashes.text(key);
    const agreed = this.#read(key, stored, onDamaged);
    if (agreed) {
      const holders = replicas(key);
      const sum = (this.#digests.get(holders) ?? 0n) + rowDigest(keyHash, agreed, hashes);
      this.#digests.set(holders, BigInt.asUintN(64, sum));
      this.#addUsage(key, stored);
    }
    return endsChunk(keyHash, chunkKeys);
  }

  #read(key: RecordKey, stored: Uint8Array, onDamaged: (key: RecordKey) => void): Uint8Array | undefined {
    try {
      return agreedBytes(stored);
    } catch (error) {
      if (!(error instanceof MalformedBytes)) throw error;
      onDamaged(key);
      return undefined;
    }
  }

  #addUsage(key: RecordKey, stored: Uint8Array): void {
    const expiresAtMs = countedUntilMs(key, stored);
    if (expiresAtMs <= this.#wallMs) return;
    this.#bytes += bytesOfRow(key, stored);
    this.#expiresAtMs = Math.min(this.#expiresAtMs, expiresAtMs);
    if (isIdempotencyRecordKey(key)) return;
    this.#keys += 1;
    if (Number.isFinite(expiresAtMs)) this.#expiring += 1;
  }

  end(upTo: RecordKey, countedAtMs: number): Chunk {
    return {
      upTo,
      digests: this.#digests,
      keys: this.#keys,
      bytes: this.#bytes,
      expiring: this.#expiring,
      expiresAtMs: this.#expiresAtMs,
      countedAtMs,
    };
  }
}
