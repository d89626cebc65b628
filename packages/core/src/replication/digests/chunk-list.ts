// The in-memory summary of one namespace in a store: its keys divided into ranges (*chunks*), each with digests for
// anti-entropy repair, and with key counts and sizes for usage stats.

import { compareKeys, endOfNamespace, type NamespaceId, type RecordKey, recordKey } from '../../base/ids.ts';
import type { ChunkScanProgress } from './chunk-scan-progress.ts';

/**
 * A range of adjacent keys of one namespace, with the digests and sizes of this store's rows in it. Anti-entropy repair compares two stores
 * chunk by chunk.
 */
export interface Chunk {
  /** The last key of the chunk. For the last chunk, it is the end of the namespace. */
  readonly upTo: RecordKey;
  /** A sum of the rows' digests for each peer, so that two stores can compare only the keys that both hold. See `PeerDigests`. */
  digests: BigUint64Array;
  /** How many keys have a live value. `bytes` is the size of their rows, with values uncompressed. */
  keys: number;
  bytes: number;
  /** How many of these keys have a TTL. */
  expiring: number;
  /** A wall-clock time before which none of these values expires. Infinite if none has had a TTL since the last scan. */
  expiresAtMs: number;
  /** When the chunk's rows were last scanned to compute these stats, on the monotonic clock. -Infinity if never. */
  readonly scannedAtMs: number;
}

const NO_DIGESTS = new BigUint64Array(0);

export function emptyChunk(upTo: RecordKey, scannedAtMs: number): Chunk {
  return {
    upTo,
    digests: NO_DIGESTS,
    keys: 0,
    bytes: 0,
    expiring: 0,
    expiresAtMs: Number.POSITIVE_INFINITY,
    scannedAtMs,
  };
}

/** A chunk, with where its range starts and whether it is up to date. */
export interface ChunkWithStatus {
  readonly chunk: Chunk;
  /** The last key of the previous chunk. This chunk has the keys above it. */
  readonly after: RecordKey;
  /** Whether a row of the chunk may have changed since the chunk's digests and sizes were computed. */
  readonly isStale: boolean;
}

/**
 * The chunks of one namespace in key order. To *scan* a chunk is to read its rows and compute its digests and sizes.
 * Invariants: the chunks cover the whole namespace without overlap, and a chunk that may have changed
 * since it was scanned has either been adjusted, or is flagged as stale.
 */
export class ChunkList {
  /**
   * The scan that is currently recomputing chunks, if any. It is notified of every changed key, because
   * it may already have read that key's old row.
   */
  activeScan: ChunkScanProgress | undefined;
  readonly #chunks: Chunk[];
  readonly #stale = new Set<Chunk>();
  /** By how many bytes each chunk has grown since it was last scanned, according to the calls of `onGrowth`. */
  readonly #growthByChunk = new Map<Chunk, number>();
  readonly #start: RecordKey;
  #keys = 0;
  #bytes = 0;
  #expiring = 0;
  #grownBytes = 0;

  /** The list starts as one stale chunk that covers the whole namespace. */
  constructor(namespace: NamespaceId) {
    this.#start = recordKey(namespace, '');
    const unscanned = emptyChunk(endOfNamespace(namespace), Number.NEGATIVE_INFINITY);
    this.#chunks = [unscanned];
    this.#stale.add(unscanned);
  }

  get length(): number {
    return this.#chunks.length;
  }

  get staleCount(): number {
    return this.#stale.size;
  }

  /** The number of keys with a live value. Stale chunks contribute their last known count. */
  get keys(): number {
    return this.#keys;
  }

  /** How many of these keys have a TTL. */
  get expiring(): number {
    return this.#expiring;
  }

  /** The size of all live rows. Stale chunks contribute their last known size, plus the growth that `onGrowth` has reported since. */
  get bytes(): number {
    return Math.max(0, this.#bytes + this.#grownBytes);
  }

  /** Whether the digests and sizes of every chunk have been computed at least once. Some may be out of date again. */
  get isScanned(): boolean {
    // The first scan goes through the keys in order, so if it has reached the last chunk, it has done all the others.
    return (this.#chunks[this.#chunks.length - 1] as Chunk).scannedAtMs !== Number.NEGATIVE_INFINITY;
  }

  at(index: number): ChunkWithStatus | undefined {
    const chunk = this.#chunks[index];
    if (!chunk) return undefined;
    return { chunk, after: this.#chunks[index - 1]?.upTo ?? this.#start, isStale: this.#stale.has(chunk) };
  }

  /** The index of the chunk whose range contains this key. */
  chunkIndexOf(key: RecordKey): number {
    let low = 0;
    let high = this.#chunks.length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareKeys((this.#chunks[middle] as Chunk).upTo, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Flags the chunk of a key as stale, after the key's record was written or removed. */
  onChange(key: RecordKey): void {
    if (this.#stale.size < this.#chunks.length) this.#stale.add(this.#chunks[this.chunkIndexOf(key)] as Chunk);
    this.activeScan?.onChange(key);
  }

  /**
   * Calls `adjust` to update the chunk of a key after its row has changed. If the chunk is stale, or `adjust`
   * returns false, this is the same as `onChange`. Returns whether the chunk is up to date.
   */
  adjust(key: RecordKey, adjust: (chunk: Chunk) => boolean): boolean {
    this.activeScan?.onChange(key);
    if (this.#stale.size === this.#chunks.length) return false;
    const chunk = this.#chunks[this.chunkIndexOf(key)] as Chunk;
    if (this.#stale.has(chunk)) return false;
    this.#addStats(chunk, -1);
    const isAdjusted = adjust(chunk);
    this.#addStats(chunk, 1);
    if (!isAdjusted) this.#stale.add(chunk);
    return isAdjusted;
  }

  #addStats({ keys, bytes, expiring }: Chunk, sign: 1 | -1): void {
    this.#keys += sign * keys;
    this.#bytes += sign * bytes;
    this.#expiring += sign * expiring;
  }

  /** Records that a key's record has grown by `bytes`, or shrunk if that is negative, and flags its chunk as stale. */
  onGrowth(key: RecordKey, bytes: number): void {
    const chunk = this.#chunks[this.chunkIndexOf(key)] as Chunk;
    this.#stale.add(chunk);
    this.#setGrowth(chunk, (this.#growthByChunk.get(chunk) ?? 0) + bytes);
  }

  #setGrowth(chunk: Chunk, bytes: number): void {
    this.#grownBytes += bytes - (this.#growthByChunk.get(chunk) ?? 0);
    if (bytes === 0) this.#growthByChunk.delete(chunk);
    else this.#growthByChunk.set(chunk, bytes);
  }

  /** Flags as stale every chunk that has keys above `after` and up to `upTo`. */
  markRangeStale(after: RecordKey, upTo: RecordKey): void {
    const last = this.chunkIndexOf(upTo);
    for (let index = this.chunkIndexOf(`${after}\0` as RecordKey); index <= last; index++)
      this.#stale.add(this.#chunks[index] as Chunk);
  }

  /**
   * Inserts the new chunk `scanned`, replacing the chunks between the key `after` and the end of `scanned`. `after` must
   * be a boundary between chunks. Set `isStale` if a row of the new chunk changed during the scan.
   */
  insertScanned(after: RecordKey, scanned: Chunk, isStale: boolean): void {
    const from = after === this.#start ? 0 : this.chunkIndexOf(after) + 1;
    let to = from;
    while (to < this.#chunks.length && compareKeys((this.#chunks[to] as Chunk).upTo, scanned.upTo) <= 0) to++;
    const replacedChunks = this.#chunks.splice(from, to - from, scanned);
    const bytesBefore = this.#bytes + this.#grownBytes;
    for (const chunk of replacedChunks) {
      this.#stale.delete(chunk);
      this.#setGrowth(chunk, 0);
      this.#addStats(chunk, -1);
    }
    this.#addStats(scanned, 1);
    if (isStale) this.#stale.add(scanned);
    const next = this.#chunks[from + 1];
    // If `scanned` ends inside the next chunk, the stats of that chunk still include keys that now belong to `scanned`.
    if (next && replacedChunks.at(-1)?.upTo !== scanned.upTo) {
      this.#stale.add(next);
      this.#subtractScanned(next, this.#bytes + this.#grownBytes - bytesBefore);
    }
  }

  /**
   * Subtracts from `chunk` the bytes of rows that now belong to the chunk before it. Otherwise the namespace's size would include them
   * twice until `chunk` is scanned again.
   */
  #subtractScanned(chunk: Chunk, bytes: number): void {
    const growthBytes = (this.#growthByChunk.get(chunk) ?? 0) - bytes;
    // A chunk that was never scanned has no measured size, only the growth that writes have reported. Subtract at most that much.
    this.#setGrowth(chunk, chunk.scannedAtMs === Number.NEGATIVE_INFINITY ? Math.max(0, growthBytes) : growthBytes);
  }
}
