import { MalformedBytes } from '@meridian/core/base/bytes';
import { endOfNamespace, type NamespaceId, type RecordKey } from '@meridian/core/base/ids';
import { type Chunk, ChunkList, type ChunkWithStatus, emptyChunk } from '@meridian/core/replication/digests/chunk-list';
import { applyRowToChunk, endsChunk, type ScanRules } from '@meridian/core/replication/digests/chunk-scan';
import { ChunkScanProgress } from '@meridian/core/replication/digests/chunk-scan-progress';
import type { Clock } from '../../../ports/clock.ts';
import type { RowChange, Store } from '../../../ports/store.ts';
import { yieldToOthers } from '../../runtime/timing.ts';
import { smallestKeyAfter } from '../rows/pages.ts';

/** The limits of one page of rows. They are small enough that hashing a page blocks the event loop for only a millisecond or two. */
const PAGE = { rowsMax: 512, bytesMax: 96 * 1024 };

export interface ScanDependencies {
  readonly store: Store;
  readonly clock: Clock;
  /** The cluster's current time, which decides whether a value has expired. */
  readonly wallMs: () => number;
  /** How keys are hashed and rows are added to digests. `chunkKeys` is the average number of keys in a chunk. */
  readonly rules: ScanRules;
}

/**
 * Keeps the digests (for anti-entropy) and sizes of one namespace, in *chunks*: ranges of adjacent keys. A key's hash
 * decides whether a chunk ends at that key. To *scan* a chunk is to read its records and compute its digests and sizes.
 * A write either *adjusts* them incrementally, or leaves its chunk *stale* until the next scan.
 *
 * A chunk covers the keys above the key `after`, up to and including the key `upTo`. A `ChunkWithStatus` is a chunk
 * together with its `after` and whether it is stale.
 */
export class NamespaceChunks {
  /** The namespace's chunks, in key order. */
  readonly list: ChunkList;
  readonly #dependencies: ScanDependencies;
  readonly #namespaceEnd: RecordKey;
  /** The most recently queued scan of a chunk. Each new scan waits for it, so that only one runs at a time. */
  #lastScan: Promise<unknown> = Promise.resolve();

  constructor(namespace: NamespaceId, dependencies: ScanDependencies) {
    this.#dependencies = dependencies;
    this.#namespaceEnd = endOfNamespace(namespace);
    this.list = new ChunkList(namespace);
  }

  /**
   * Returns the chunk that follows the key `after`. If the chunk's digests and sizes are stale, recomputes them first.
   * @throws StoreFailedError
   */
  async freshChunkAfter(after: RecordKey): Promise<ChunkWithStatus> {
    const isStale = (): boolean => this.#chunkAfter(after).isStale;
    // Check again after queueing, because a scan in progress may cover this same chunk.
    if (isStale()) await this.#enqueueScan(async () => isStale() && this.#scan(this.#chunkAfter(after), 0));
    return this.#chunkAfter(after);
  }

  /**
   * Scans the stale chunks, until the monotonic clock reaches `untilMs`.
   * @throws StoreFailedError
   */
  async scanStale(untilMs: number): Promise<void> {
    const { clock } = this.#dependencies;
    for (
      let { after } = this.list.at(0) as ChunkWithStatus;
      after !== this.#namespaceEnd && clock.monotonicMs() < untilMs;
    )
      after = (await this.freshChunkAfter(after)).chunk.upTo;
  }

  /**
   * Adjusts a chunk for a change to one of its rows, or only flags it as stale if `hasBudget` is false, which
   * means that there is no CPU time to spare. Returns whether the chunk is up to date.
   */
  adjust(change: RowChange, hasBudget: boolean): boolean {
    return this.list.adjust(change.key, (chunk) => hasBudget && this.#adjust(chunk, change));
  }

  #adjust(chunk: Chunk, { key, record, replaced }: RowChange): boolean {
    const { hashes, chunkKeys } = this.#dependencies.rules;
    const keyHash = hashes.text(key);
    // `record` is the new row and `replaced` the old one. If either is absent, the key is being removed or inserted.
    // At a chunk boundary that joins or splits chunks, which needs a scan.
    if (!(record && replaced) && endsChunk(keyHash, chunkKeys)) return false;
    if (replaced && !this.#countRow(chunk, key, keyHash, replaced.record, -1)) return false;
    return !record || this.#countRow(chunk, key, keyHash, record, 1);
  }

  /** Adds a row to the chunk's digests and sizes, or subtracts it if `sign` is -1. Returns false for a corrupt row. */
  #countRow(
    chunk: Chunk,
    key: RecordKey,
    keyHash: bigint,
    record: Uint8Array,
    sign: 1 | -1,
    wallMs = this.#dependencies.wallMs(),
  ): boolean {
    try {
      applyRowToChunk(chunk, { key, keyHash, record }, sign, this.#dependencies.rules, wallMs);
      return true;
    } catch (error) {
      if (!(error instanceof MalformedBytes)) throw error;
      return false;
    }
  }

  /** The chunk that contains the smallest key above `key`. `chunkIndexOf` returns that chunk's index in the list. */
  #chunkAfter(key: RecordKey): ChunkWithStatus {
    return this.list.at(this.list.chunkIndexOf(smallestKeyAfter(key))) as ChunkWithStatus;
  }

  /**
   * Scans the chunk that follows the key `after`, to recompute its digests and sizes. New keys may have split the chunk into
   * several. In that case the scan continues through them for about `forMs`, and leaves the rest for later.
   * @throws StoreFailedError
   */
  scan(after: RecordKey, forMs: number): Promise<void> {
    return this.#enqueueScan(() => this.#scan(this.#chunkAfter(after), forMs));
  }

  #enqueueScan<Result>(scan: () => Promise<Result>): Promise<Result> {
    const result = this.#lastScan.then(scan);
    this.#lastScan = result.catch(() => undefined);
    return result;
  }

  /** See `scan`. With a `forMs` of 0, it stops after the first page of rows that completes a chunk. */
  async #scan({ chunk, after }: ChunkWithStatus, forMs: number): Promise<void> {
    const { store, clock, rules } = this.#dependencies;
    const untilMs = clock.monotonicMs() + forMs;
    // Tracks how far the scan has read, so that a chunk stays stale if a key changes after the scan has read it.
    // `reading.endChunk` returns whether that may have happened. The list reports changed keys to its `activeScan`.
    const reading = new ChunkScanProgress(after);
    this.list.activeScan = reading;
    try {
      let end = chunk.upTo;
      // The 0 is a placeholder for the scan time, which `finishChunk` sets.
      let scannedChunk = emptyChunk(end, 0);
      let chunkStart = after;
      const finishChunk = (upTo: RecordKey): void => {
        this.list.insertScanned(
          chunkStart,
          { ...scannedChunk, upTo, scannedAtMs: clock.monotonicMs() },
          reading.endChunk(upTo),
        );
        [chunkStart, scannedChunk] = [upTo, emptyChunk(end, 0)];
      };
      while (chunkStart !== end) {
        reading.isReading = true;
        const { rows, isComplete } = await store.scan(
          smallestKeyAfter(reading.upTo),
          end === this.#namespaceEnd ? end : smallestKeyAfter(end),
          PAGE,
        );
        reading.isReading = false;
        const wallMs = this.#dependencies.wallMs();
        for (const { key, record } of rows) {
          reading.upTo = key;
          const keyHash = rules.hashes.text(key);
          if (!this.#countRow(scannedChunk, key, keyHash, record, 1, wallMs)) rules.onCorrupt(key);
          if (endsChunk(keyHash, rules.chunkKeys)) finishChunk(key);
        }
        if (chunkStart !== after && clock.monotonicMs() >= untilMs) return;
        if (!isComplete) await yieldToOthers(clock);
        else if (end === this.#namespaceEnd) finishChunk(end);
        // The key that ended this chunk has been removed, so the chunk now extends to the end of the next one.
        else if (chunkStart !== end) end = this.#chunkAfter(end).chunk.upTo;
      }
    } finally {
      this.list.activeScan = undefined;
    }
  }
}
