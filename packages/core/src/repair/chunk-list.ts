import { compareKeys, endOfNamespace, type NamespaceId, type RecordKey, recordKey } from '../ids.ts';
import type { Replica } from '../placement/by-distance.ts';

/** A run of neighbouring keys of one namespace, and what a store has of them. */
export interface Chunk {
  /** Its last key. The last chunk ends with the namespace. */
  readonly upTo: RecordKey;
  /** For each set of replicas, the sum of the digests of their rows, so that two stores can compare only the keys that both hold. */
  readonly digests: ReadonlyMap<readonly Replica[], bigint>;
  /** Keys that had a value when they were counted, and the bytes of their rows. */
  readonly keys: number;
  readonly bytes: number;
  /** When the first of these values expires: a wall clock time. */
  readonly expiresAtMs: number;
  /** When the chunk was counted: a monotonic time. */
  readonly countedAtMs: number;
}

export interface PlacedChunk {
  readonly chunk: Chunk;
  /** The last key before it. */
  readonly after: RecordKey;
  /** Whether it has changed since it was counted. */
  readonly isStale: boolean;
}

/** The chunks of a namespace in the order of their keys. Together they cover all of it. */
export class ChunkList {
  /** The count that is under way. */
  reading: ChunkReading | undefined;
  readonly #chunks: Chunk[];
  readonly #stale = new Set<Chunk>();
  /** By how many bytes chunks have grown since they were counted, as far as that was reported. */
  readonly #grown = new Map<Chunk, number>();
  readonly #start: RecordKey;
  #keys = 0;
  #bytes = 0;
  #grownBytes = 0;

  /** Begins with one chunk, which is still to be counted. */
  constructor(namespace: NamespaceId) {
    this.#start = recordKey(namespace, '');
    const uncounted: Chunk = {
      upTo: endOfNamespace(namespace),
      digests: new Map(),
      keys: 0,
      bytes: 0,
      expiresAtMs: Number.POSITIVE_INFINITY,
      countedAtMs: Number.NEGATIVE_INFINITY,
    };
    this.#chunks = [uncounted];
    this.#stale.add(uncounted);
  }

  get length(): number {
    return this.#chunks.length;
  }

  /** Of chunks that were counted. */
  get keys(): number {
    return this.#keys;
  }

  /** Likewise, with the reported growth of all chunks. */
  get bytes(): number {
    return Math.max(0, this.#bytes + this.#grownBytes);
  }

  /** Whether all keys were counted, if perhaps before their last change. */
  get isCounted(): boolean {
    // They are counted in order, so the last chunk is counted last.
    return (this.#chunks[this.#chunks.length - 1] as Chunk).countedAtMs !== Number.NEGATIVE_INFINITY;
  }

  at(place: number): PlacedChunk | undefined {
    const chunk = this.#chunks[place];
    if (!chunk) return undefined;
    return { chunk, after: this.#chunks[place - 1]?.upTo ?? this.#start, isStale: this.#stale.has(chunk) };
  }

  /** The place of the chunk with this key. */
  placeOf(key: RecordKey): number {
    let low = 0;
    let high = this.#chunks.length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareKeys((this.#chunks[middle] as Chunk).upTo, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The record of this key was written or removed. */
  onChange(key: RecordKey): void {
    this.#stale.add(this.#chunks[this.placeOf(key)] as Chunk);
    this.reading?.onChange(key);
  }

  /** The record of this key takes so many bytes more than before, or fewer if negative. */
  onGrowth(key: RecordKey, bytes: number): void {
    const chunk = this.#chunks[this.placeOf(key)] as Chunk;
    this.#stale.add(chunk);
    this.#setGrown(chunk, (this.#grown.get(chunk) ?? 0) + bytes);
  }

  #setGrown(chunk: Chunk, bytes: number): void {
    this.#grownBytes += bytes - (this.#grown.get(chunk) ?? 0);
    if (bytes === 0) this.#grown.delete(chunk);
    else this.#grown.set(chunk, bytes);
  }

  /** All keys above `after` up to `upTo` must be counted again. */
  countAgain(after: RecordKey, upTo: RecordKey): void {
    const last = this.placeOf(upTo);
    for (let place = this.placeOf(`${after}\0` as RecordKey); place <= last; place++)
      this.#stale.add(this.#chunks[place] as Chunk);
  }

  /**
   * Replaces the chunks between the key `after`, at which one begins, and the end of `counted`. `isStale`: it has changed since it was
   * counted.
   */
  put(after: RecordKey, counted: Chunk, isStale: boolean): void {
    const from = after === this.#start ? 0 : this.placeOf(after) + 1;
    let to = from;
    while (to < this.#chunks.length && compareKeys((this.#chunks[to] as Chunk).upTo, counted.upTo) <= 0) to++;
    const replaced = this.#chunks.splice(from, to - from, counted);
    const before = this.#bytes + this.#grownBytes;
    for (const chunk of replaced) {
      this.#stale.delete(chunk);
      this.#setGrown(chunk, 0);
      this.#keys -= chunk.keys;
      this.#bytes -= chunk.bytes;
    }
    this.#keys += counted.keys;
    this.#bytes += counted.bytes;
    if (isStale) this.#stale.add(counted);
    const next = this.#chunks[from + 1];
    // `counted` ends inside the next chunk, whose figures include keys that it no longer has.
    if (next && replaced.at(-1)?.upTo !== counted.upTo) {
      this.#stale.add(next);
      this.#subtractCounted(next, this.#bytes + this.#grownBytes - before);
    }
  }

  /** `bytes` of this chunk were counted as part of another. Without this they would count twice until this one is counted again. */
  #subtractCounted(chunk: Chunk, bytes: number): void {
    const grown = (this.#grown.get(chunk) ?? 0) - bytes;
    // A chunk that was never counted adds nothing but its growth, of which no more can be subtracted.
    this.#setGrown(chunk, chunk.countedAtMs === Number.NEGATIVE_INFINITY ? Math.max(0, grown) : grown);
  }
}

/** How far a count has read the store, and which changes it may have missed. */
export class ChunkReading {
  /** Where the chunk begins that is being counted. */
  #after: RecordKey;
  /** The last key that was read. */
  upTo: RecordKey;
  /** While a page is read, it may have a record from before or after a change. */
  isReading = false;
  #changed: RecordKey[] = [];

  constructor(after: RecordKey) {
    this.#after = after;
    this.upTo = after;
  }

  onChange(key: RecordKey): void {
    if (compareKeys(key, this.#after) <= 0) return;
    // What lies ahead will be read as it is then.
    if (this.isReading || compareKeys(key, this.upTo) <= 0) this.#changed.push(key);
  }

  /** The chunk ends with this key, and the next one begins. Returns whether it may have changed since it was read. */
  endChunk(key: RecordKey): boolean {
    const later = this.#changed.filter((changed) => compareKeys(changed, key) > 0);
    const hasChanged = later.length < this.#changed.length;
    this.#changed = later;
    this.#after = key;
    return hasChanged;
  }
}
