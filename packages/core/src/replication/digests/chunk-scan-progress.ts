import { compareKeys, type RecordKey } from '../../base/ids.ts';

/**
 * The progress of a scan that computes the digests of chunks (ranges of adjacent keys) while writes continue. It tracks the
 * keys that changed after the scan may have read them, so that their chunks are flagged as stale.
 */
export class ChunkScanProgress {
  /** The last key of the previous chunk. The chunk that is being scanned has the keys above it. */
  #previousChunkEnd: RecordKey;
  /** The last key that was read. */
  upTo: RecordKey;
  /** Whether a page is being read. If a key changes meanwhile, the page may have its old or its new record. */
  isReading = false;
  #changedKeys: RecordKey[] = [];

  constructor(previousChunkEnd: RecordKey) {
    this.#previousChunkEnd = previousChunkEnd;
    this.upTo = previousChunkEnd;
  }

  onChange(key: RecordKey): void {
    if (compareKeys(key, this.#previousChunkEnd) <= 0) return;
    // A changed key that the scan has not reached need not be remembered, because the scan will read the new record.
    if (this.isReading || compareKeys(key, this.upTo) <= 0) this.#changedKeys.push(key);
  }

  /** Ends the current chunk at this key. Returns whether any of its rows may have changed since they were read. */
  endChunk(key: RecordKey): boolean {
    const keysOfLaterChunks = this.#changedKeys.filter((changedKey) => compareKeys(changedKey, key) > 0);
    const hasChanged = keysOfLaterChunks.length < this.#changedKeys.length;
    this.#changedKeys = keysOfLaterChunks;
    this.#previousChunkEnd = key;
    return hasChanged;
  }
}
