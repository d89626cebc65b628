import { compareKeys, type RecordKey } from '../../base/ids.ts';

/**
 * The progress of a scan that computes the digests of chunks (ranges of adjacent keys) while writes continue. It tracks the
 * keys that changed after the scan may have read them, so that their chunks are flagged as stale.
 */
export class ChunkReading {
  /** The last key of the previous chunk. The chunk that is being scanned has the keys above it. */
  #after: RecordKey;
  /** The last key that was read. */
  upTo: RecordKey;
  /** Whether a page is being read. If a key changes meanwhile, the page may have its old or its new record. */
  isReading = false;
  #changed: RecordKey[] = [];

  constructor(after: RecordKey) {
    this.#after = after;
    this.upTo = after;
  }

  onChange(key: RecordKey): void {
    if (compareKeys(key, this.#after) <= 0) return;
    // A changed key that the scan has not reached need not be remembered, because the scan will read the new record.
    if (this.isReading || compareKeys(key, this.upTo) <= 0) this.#changed.push(key);
  }

  /** Ends the current chunk at this key. Returns whether any of its rows may have changed since they were read. */
  endChunk(key: RecordKey): boolean {
    const later = this.#changed.filter((changed) => compareKeys(changed, key) > 0);
    const hasChanged = later.length < this.#changed.length;
    this.#changed = later;
    this.#after = key;
    return hasChanged;
  }
}
