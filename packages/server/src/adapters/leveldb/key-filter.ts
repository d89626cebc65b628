import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordKey } from '@meridian/core/base/ids';
import { KeyBloomFilter } from './key-bloom-filter.ts';
import { keyOffsetInIndexValue } from './stored-form.ts';

/** The scan that builds the filter pauses after each page, which takes about 1 ms to process. This leaves most of the time to requests. */
const KEY_PAGE = { keys: 512, restMs: 10 };

/** Scans the index that maps sequence numbers to keys. Yields pages of its values, `<record length> <key>`. */
type IndexScan = (atOnce: number) => AsyncIterable<readonly string[]>;

/**
 * Keeps a Bloom filter of all keys in a database, so that reads of absent keys skip LevelDB. When the filter is full, a
 * larger one is built in the background.
 */
export class KeyFilter {
  /** The complete filter, and the replacement that is being built from LevelDB. */
  #filter: KeyBloomFilter | undefined;
  #nextFilter: KeyBloomFilter | undefined;
  #rebuilding: Promise<void> | undefined;
  /** Whether a caller waits for the build, which then runs without pauses. */
  #isFilterAwaited = false;

  /** Starts with an empty filter. Only for a database that was never written, which needs no scan. */
  startEmpty(): void {
    this.#filter = new KeyBloomFilter(0);
  }

  readonly add = (key: RecordKey): void => {
    this.#filter?.add(key);
    this.#nextFilter?.add(key);
  };

  /** Always `true` until the first filter is complete. */
  mayHold(key: RecordKey): boolean {
    return this.#filter?.mayHold(key) !== false;
  }

  /** Starts a build if there is no filter yet, or if it is full. `records` is the number of keys in the database. */
  rebuildIfNeeded(records: number, scanIndex: IndexScan): void {
    if (!this.#nextFilter && (this.#filter?.isFull ?? true))
      this.#rebuilding = this.#rebuild(records, scanIndex).catch(() => undefined);
  }

  /** Waits for a running build of a new filter, and lets it run without pauses, so that its cursor is closed soon. */
  async finishRebuild(): Promise<void> {
    this.#isFilterAwaited = true;
    await this.#rebuilding;
    this.#isFilterAwaited = false;
  }

  /**
   * Builds a new filter in the background, which takes about half a minute per million keys. The build
   * must not start while a write batch is being assembled: that batch's keys have already passed `add`, but the scan
   * cannot see them yet. If LevelDB fails or is closed during the build, the new filter is never used.
   * The keys come from the index by sequence. A scan of the records would also read and verify all their values.
   */
  async #rebuild(records: number, scanIndex: IndexScan): Promise<void> {
    const filter = new KeyBloomFilter(2 * records);
    this.#nextFilter = filter;
    let keysLeft = records;
    for await (const entries of scanIndex(KEY_PAGE.keys)) {
      for (const entry of entries) filter.add(entry, keyOffsetInIndexValue(entry));
      keysLeft -= entries.length;
      if (keysLeft > 0 && !this.#isFilterAwaited) await sleep(KEY_PAGE.restMs);
    }
    // Use the new filter only if the scan has seen all keys, because a filter that lacks a key would hide its row.
    if (keysLeft <= 0) [this.#filter, this.#nextFilter] = [filter, undefined];
  }
}
