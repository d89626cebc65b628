// LevelDB 1.20 has a bug: if a compaction keeps two versions of a key for an open snapshot, the older version can end
// up in a table that lookups search first. Lookups then return old values, and removed rows reappear.
// This file inspects a store's SSTables for these effects, and computes the writes that repair them. It relies on the
// store's two indexes: one of all rows by sequence, and one of dead (deleted or expired) rows by time.

import { join } from 'node:path';
import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { CorruptReadError } from '../corruption/corrupt-file.ts';
import { type NewestEntry, type ReadableTable, readNewestEntries } from '../corruption/intact-entries.ts';
import { readManifest } from '../manifest.ts';
import { type TableSpan, tableFileName } from '../sstable/table-file.ts';
import {
  decodeIndexEntry,
  decodeKeyNumber,
  decodeRow,
  HEAD_KEY,
  KEY_NUMBER_DIGITS,
  KEY_PREFIX,
  parseJsonBytes,
  RECORD_COUNT_KEY,
  type StoredHead,
} from '../stored-form.ts';
import { SequenceSet } from './sequence-set.ts';

/** The faults that LevelDB's snapshot bug caused in a store under releases 0.3.0 to 0.5.0 (adapters/leveldb/README.md). */
export interface SnapshotBugFaults {
  /** Rows for which a lookup found an older version. */
  outdatedRows: number;
  /** Removed rows that had reappeared ("returned"), even in scans. */
  returnedRows: number;
  /** Entries of the two indexes that refer to a replaced or removed row. */
  strayIndexEntries: number;
  /** Keys that still read correctly, but whose versions a later compaction could have put in the wrong order. */
  endangeredKeys: number;
}

/** The faults found, and the writes that repair them. The keys are raw LevelDB keys. */
export interface Inspection {
  readonly faults: Readonly<SnapshotBugFaults>;
  readonly toDelete: readonly Buffer[];
  /** The newest values of these keys must be rewritten, so that they shadow all older values. */
  readonly toRewrite: readonly string[];
  readonly bytesToRewrite: number;
  /** The true number of rows. */
  readonly records: number;
  /** The store's main metadata entry, with its id and format. */
  readonly head: StoredHead | undefined;
}

export type OnProgress = (bytesDone: number, totalBytes: number) => void;

interface RankedTable extends ReadableTable {
  /** A lookup searches the tables with the lowest rank first. */
  readonly rank: number;
}

// LevelDB's keys in three ranges. `INDEX` is the index by sequence. The record count, the index of dead rows and the
// main metadata entry sort before it, and the rows sort after it.
const BEFORE_INDEX: TableSpan = { first: '', last: `${KEY_PREFIX.head}\xff` };
const INDEX: TableSpan = { first: KEY_PREFIX.index, last: `${KEY_PREFIX.index}\xff` };
const AFTER_INDEX: TableSpan = { first: INDEX.last, last: '\xff' };

/**
 * Reads all tables of a closed LevelDB, and changes nothing. Data that is only in LevelDB's own log is not inspected.
 * @throws CorruptStoreError or CorruptReadError, if it finds something that the LevelDB bug does not explain
 */
export async function inspectTables(directory: string, onProgress?: OnProgress): Promise<Inspection> {
  const { tables: sizes, spans, levels } = await readManifest(directory);
  const tables = [...sizes].map(([number, bytes]) => ({
    path: join(directory, tableFileName(number)),
    bytes,
    span: spans.get(number) as TableSpan,
    corruptSpans: [],
    // The tables of level 0 overlap, and the newest is searched first.
    rank: levels.get(number) || -number,
  }));
  const totalBytes = tables.reduce((sum, { bytes }) => sum + bytes, 0);
  let bytesDone = 0;
  return new Inspector(tables, (bytes) => {
    bytesDone = Math.min(bytesDone + bytes, totalBytes);
    onProgress?.(bytesDone, totalBytes);
  }).run();
}

/**
 * Cross-checks rows against index entries. A row and its index entries are written and deleted
 * together. So if only one of them exists, both were deleted, and the bug has made that one reappear.
 */
class Inspector {
  readonly #tables: readonly RankedTable[];
  readonly #onRead: (bytes: number) => void;
  readonly #faults: SnapshotBugFaults = { outdatedRows: 0, returnedRows: 0, strayIndexEntries: 0, endangeredKeys: 0 };
  readonly #toDelete = new Set<string>();
  /** Maps each key to the length of its value. */
  readonly #toRewrite = new Map<string, number>();
  /** The sequences in the index by sequence. `#onRow` marks each sequence that has a row. */
  readonly #indexedSequences = new SequenceSet();
  /** The rows without an index entry. They were removed, and have reappeared. */
  readonly #reappearedRows = new Map<RecordKey, Sequence>();
  /** The number of valid rows found so far. */
  #records = 0;
  /** The number of rows according to the count that the store has saved in LevelDB. */
  #storedCount = 0;
  #head: StoredHead | undefined;

  constructor(tables: readonly RankedTable[], onRead: (bytes: number) => void) {
    this.#tables = tables;
    this.#onRead = onRead;
  }

  async run(): Promise<Inspection> {
    // An index key is a one-character prefix and a sequence. In the index of dead rows, a time precedes the sequence.
    await this.#read(INDEX, (key) => this.#indexedSequences.add(decodeKeyNumber(key, 1)));
    await this.#read(AFTER_INDEX, (key, value) => key.startsWith(KEY_PREFIX.record) && this.#onRow(key, value));
    await this.#read(BEFORE_INDEX, (key, value) => {
      if (key === RECORD_COUNT_KEY) this.#storedCount = Number(value);
      else if (key === HEAD_KEY) this.#head = parseJsonBytes(value) as StoredHead;
      else if (
        key.startsWith(KEY_PREFIX.dead) &&
        !this.#indexedSequences.isMarked(decodeKeyNumber(key, 1 + KEY_NUMBER_DIGITS))
      )
        this.#onStrayIndexEntry(key);
    });
    // If some entries of the index by sequence have no row, read that index again to find them.
    if (this.#indexedSequences.size > this.#records)
      await this.#read(INDEX, (key, value) => this.#onIndexEntry(key, value));
    // The bug can only add index entries. So an index with fewer entries than the stored record count is corrupt. Rows
    // without an entry may then be valid, and must not be deleted as reappeared.
    if (this.#reappearedRows.size > 0 && this.#indexedSequences.size < this.#storedCount) throw new CorruptReadError();
    return {
      faults: this.#faults,
      toDelete: [...this.#toDelete].map(bytesOf),
      toRewrite: [...this.#toRewrite.keys()].map((key) => bytesOf(key).toString()),
      bytesToRewrite: [...this.#toRewrite.values()].reduce((sum, bytes) => sum + bytes, 0),
      records: this.#records,
      head: this.#head,
    };
  }

  /** Checks that the versions of each key in `span` are in correctly ordered tables, and visits the keys that have a value. */
  async #read(span: TableSpan, visit: (key: string, value: Buffer) => unknown): Promise<void> {
    let last = '';
    for await (const entries of readNewestEntries(this.#tables, span, this.#onRead)) {
      for (const entry of entries) {
        if (entry.key <= last) throw new CorruptReadError();
        last = entry.key;
        if (entry.tablesWithOlderEntry.some(({ rank }) => rank <= entry.table.rank)) this.#onMisplaced(entry);
        if (entry.value) visit(entry.key, entry.value);
      }
    }
  }

  /**
   * Handles a key whose older version is in a table that lookups search before the table with its newest version, or
   * in a table of the same rank. In the first case, a lookup already returns the older version.
   */
  #onMisplaced({ key, value, table, tablesWithOlderEntry }: NewestEntry<RankedTable>): void {
    if (this.#toRewrite.has(key) || this.#toDelete.has(key)) return;
    if (value) this.#toRewrite.set(key, value.length);
    else this.#toDelete.add(key);
    const isOutdated = key.startsWith(KEY_PREFIX.record) && tablesWithOlderEntry.some(({ rank }) => rank < table.rank);
    this.#faults[isOutdated ? 'outdatedRows' : 'endangeredKeys'] += 1;
  }

  #onRow(levelKey: string, value: Buffer): void {
    const { key, sequence } = decodeRow(bytesOf(levelKey).toString('utf8', 1) as RecordKey, value);
    // `mark` returns whether the index has this sequence.
    if (this.#indexedSequences.mark(sequence)) {
      this.#records += 1;
      return;
    }
    this.#reappearedRows.set(key, sequence);
    this.#faults.returnedRows += 1;
    this.#delete(levelKey);
  }

  #onIndexEntry(levelKey: string, value: Buffer): void {
    if (this.#indexedSequences.isMarked(decodeKeyNumber(levelKey, 1))) return;
    const { key, sequence } = decodeIndexEntry([levelKey, value]);
    // This index entry has no row. Suppose that it lists the key at sequence 9, while the key's row has sequence 5 and
    // was counted as reappeared. Then the key was not removed: its newer row is missing, which is corruption.
    if (sequence > (this.#reappearedRows.get(key) ?? sequence)) throw new CorruptReadError();
    this.#onStrayIndexEntry(levelKey);
  }

  #onStrayIndexEntry(key: string): void {
    this.#faults.strayIndexEntries += 1;
    this.#delete(key);
  }

  #delete(key: string): void {
    this.#toRewrite.delete(key);
    this.#toDelete.add(key);
  }
}

/** Keys that are read from tables are strings with one character per byte. */
const bytesOf = (key: string): Buffer => Buffer.from(key, 'latin1');
