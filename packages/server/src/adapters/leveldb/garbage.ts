import { compareKeys, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { CommitChanges } from '../commit-batch.ts';
import { KEY_PREFIX, rangeOfPrefix } from './stored-form.ts';

/** A range of LevelDB keys, inclusive at both ends. */
export interface LevelKeyRange {
  first: string;
  last: string;
}

interface GarbageRange extends LevelKeyRange {
  bytes: number;
}

/** Garbage is the bytes of removed or shrunk rows. Less than this is not worth a flush and a compaction. */
const BYTES_MIN = 16 * 1024 * 1024;
/** A range is compacted once this fraction of it is garbage, so each freed byte costs at most three rewritten bytes. */
const SHARE_MIN = 1 / 4;
/** A row that shrinks by less than this is an ordinary overwrite, which LevelDB's own compactions keep up with. */
const SHRUNK_BYTES_MIN = 512;
/** The size of an index entry, excluding its key. */
const ENTRY_BYTES = 24;

/**
 * Tells the embedded store which key ranges to compact, by counting the bytes that commits have removed, per namespace.
 * LevelDB compacts only where new data arrives, so it might otherwise keep a purged namespace forever.
 */
export class GarbageTracker {
  readonly #ranges = new Map<string, GarbageRange>();

  /** Whether some range may be due for compaction. */
  get mayNeedCompaction(): boolean {
    for (const { bytes } of this.#ranges.values()) if (bytes >= BYTES_MIN) return true;
    return false;
  }

  /** Counts a commit's garbage, and returns whether the commit produced any. `replaced` is a key's previous row. */
  countCommit({ rows, removed }: CommitChanges): boolean {
    let hasGarbage = removed.length > 0;
    for (const { key, replaced } of removed) this.#addRow(key, key.length + (replaced?.record.length ?? 0));
    // A removal also deletes the row's entry in the index by sequence. That index is tracked as one more range.
    if (hasGarbage) {
      const { gte: first, lt: last } = rangeOfPrefix(KEY_PREFIX.index);
      this.#addRange(KEY_PREFIX.index, {
        first,
        last,
        bytes: removed.reduce((sum, { key }) => sum + key.length + ENTRY_BYTES, 0),
      });
    }
    for (const { key, record, replaced } of rows) {
      const bytesFreed = (replaced?.record.length ?? 0) - record.length;
      if (bytesFreed < SHRUNK_BYTES_MIN) continue;
      this.#addRow(key, bytesFreed);
      hasGarbage = true;
    }
    return hasGarbage;
  }

  #addRow(key: RecordKey, bytes: number): void {
    this.#addRange(KEY_PREFIX.record + namespaceIdOf(key), {
      first: KEY_PREFIX.record + key,
      last: KEY_PREFIX.record + key,
      bytes,
    });
  }

  #addRange(name: string, addedRange: GarbageRange): void {
    const trackedRange = this.#ranges.get(name);
    if (!trackedRange) {
      this.#ranges.set(name, addedRange);
      return;
    }
    trackedRange.bytes += addedRange.bytes;
    if (compareKeys(addedRange.first, trackedRange.first) < 0) trackedRange.first = addedRange.first;
    if (compareKeys(addedRange.last, trackedRange.last) > 0) trackedRange.last = addedRange.last;
  }

  /**
   * Returns the ranges that are worth compacting, and stops tracking them. `measureRange` returns a range's size on
   * disk.
   */
  async takeRangesToCompact(
    measureRange: (range: LevelKeyRange) => Promise<number>,
  ): Promise<readonly LevelKeyRange[]> {
    const due: LevelKeyRange[] = [];
    for (const [name, range] of [...this.#ranges]) {
      if (range.bytes < BYTES_MIN || range.bytes < SHARE_MIN * (await measureRange(range))) continue;
      this.#ranges.delete(name);
      due.push(range);
    }
    return due;
  }
}
