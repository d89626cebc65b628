import { namespaceIdOf, type RecordKey } from '../ids.ts';
import type { Replica } from '../placement/by-distance.ts';
import { MalformedBytes } from '../wire/bytes.ts';
import { plainLengthOf, unseenFromMs } from '../wire/stored-record.ts';
import type { Chunk } from './chunk-list.ts';
import { agreedBytes, type Hashes64, rowDigest } from './row-digest.ts';

/**
 * Keys in a chunk on average. Where two stores differ, they exchange the keys of the whole chunk. Each one takes about 300 bytes of
 * memory.
 */
export const CHUNK_KEYS = 512;

/**
 * Whether a key ends a chunk of about `keys` keys. The key alone decides, so stores with equal keys have equal chunks, and a new key
 * changes one or two of them.
 */
export function endsChunk(keyHash: bigint, keys: number): boolean {
  return keyHash % BigInt(keys) === 0n;
}

/** What a row with a value counts: what clients have written, however well it is packed, and without the id of the namespace in its key. */
export function bytesOfRow(key: RecordKey, stored: Uint8Array): number {
  return key.length - namespaceIdOf(key).length - 1 + plainLengthOf(stored);
}

export interface CountRules {
  readonly hashes: Hashes64;
  /** `CHUNK_KEYS`, or fewer in tests. */
  readonly chunkKeys: number;
  /** Equal lists must be the same object. */
  readonly replicas: (key: RecordKey) => readonly Replica[];
  readonly onDamaged: (key: RecordKey) => void;
}

/** Adds up rows, in the order of their keys, until a chunk ends. */
export class ChunkCount {
  readonly #rules: CountRules;
  readonly #wallMs: number;
  readonly #digests = new Map<readonly Replica[], bigint>();
  #keys = 0;
  #bytes = 0;
  #expiresAtMs = Number.POSITIVE_INFINITY;

  /** Values that have expired at `wallMs` count in the digests only, until they are removed. */
  constructor(rules: CountRules, wallMs: number) {
    this.#rules = rules;
    this.#wallMs = wallMs;
  }

  /** Returns whether the chunk ends with this key. */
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
    const expiresAtMs = unseenFromMs(stored) ?? Number.POSITIVE_INFINITY;
    if (expiresAtMs <= this.#wallMs) return;
    this.#keys += 1;
    this.#bytes += bytesOfRow(key, stored);
    this.#expiresAtMs = Math.min(this.#expiresAtMs, expiresAtMs);
  }

  end(upTo: RecordKey, countedAtMs: number): Chunk {
    return {
      upTo,
      digests: this.#digests,
      keys: this.#keys,
      bytes: this.#bytes,
      expiresAtMs: this.#expiresAtMs,
      countedAtMs,
    };
  }
}
