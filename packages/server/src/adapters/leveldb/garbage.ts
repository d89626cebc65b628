import { compareKeys, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { CommitChanges } from '../commit-batch.ts';
import { KIND, rangeOf } from './stored-form.ts';

/** Keys of LevelDB, both ends included. */
export interface LevelKeyRange {
  first: string;
  last: string;
}

interface GarbageRange extends LevelKeyRange {
  bytes: number;
}

/** Less garbage is not worth a flush and a compaction. */
const BYTES_MIN = 16 * 1024 * 1024;
/** A range is compacted once this share of it is garbage. So each byte that is freed costs at most three that are written again. */
const SHARE_MIN = 1 / 4;
/** A row that shrinks by less is an ordinary overwrite, and LevelDB keeps up with those by itself. */
const SHRUNK_BYTES_MIN = 512;
/** What an entry of an index takes beside its key. */
const ENTRY_BYTES = 24;

/**
 * Counts the bytes that commits have removed, by namespace. LevelDB compacts only where new data arrives, so it may keep a purged namespace
 * for ever.
 */
export class Garbage {
  readonly #ranges = new Map<string, GarbageRange>();

  /** Whether some range may be due. */
  get isLarge(): boolean {
    for (const { bytes } of this.#ranges.values()) if (bytes >= BYTES_MIN) return true;
    return false;
  }

  /** Returns whether the commit has made any. */
  add({ rows, removed }: CommitChanges): boolean {
    let hasGarbage = removed.length > 0;
    for (const { key, replaced } of removed) this.#addRow(key, key.length + (replaced?.record.length ?? 0));
    if (hasGarbage) {
      const { gte: first, lt: last } = rangeOf(KIND.index);
      this.#addRange(KIND.index, {
        first,
        last,
        bytes: removed.reduce((sum, { key }) => sum + key.length + ENTRY_BYTES, 0),
      });
    }
    for (const { key, record, replaced } of rows) {
      const shrunk = (replaced?.record.length ?? 0) - record.length;
      if (shrunk < SHRUNK_BYTES_MIN) continue;
      this.#addRow(key, shrunk);
      hasGarbage = true;
    }
    return hasGarbage;
  }

  #addRow(key: RecordKey, bytes: number): void {
    this.#addRange(KIND.record + namespaceIdOf(key), { first: KIND.record + key, last: KIND.record + key, bytes });
  }

  #addRange(name: string, more: GarbageRange): void {
    const known = this.#ranges.get(name);
    if (!known) {
      this.#ranges.set(name, more);
      return;
    }
    known.bytes += more.bytes;
    if (compareKeys(more.first, known.first) < 0) known.first = more.first;
    if (compareKeys(more.last, known.last) > 0) known.last = more.last;
  }

  /** Returns the ranges that are worth a compaction, and forgets them. `bytesIn` tells how much a range takes on disk. */
  async takeDue(bytesIn: (range: LevelKeyRange) => Promise<number>): Promise<readonly LevelKeyRange[]> {
    const due: LevelKeyRange[] = [];
    for (const [name, range] of [...this.#ranges]) {
      if (range.bytes < BYTES_MIN || range.bytes < SHARE_MIN * (await bytesIn(range))) continue;
      this.#ranges.delete(name);
      due.push(range);
    }
    return due;
  }
}
