import type { LevelKeyRange } from './garbage.ts';
import type { LevelHandle } from './level-handle.ts';
import { EMPTY_VALUE, FIRST_KEY, LAST_KEY } from './stored-form.ts';
import type { VerifiedTables } from './verified/verified-tables.ts';

/** The largest number of SSTables that one compaction is expected to rewrite. */
const COMPACTED_FILES_MAX = 26;
/** A range is compacted in *pieces* of this many SSTables. */
const PIECE_TABLES = 8;
/** Appending this to a key gives a key that sorts just after it and cannot exist, because it is not valid UTF-8. */
const JUST_AFTER = Buffer.of(0, 0xff);

export interface CompactionLimits {
  /** The size of LevelDB's own memtable, which it writes to an SSTable when it is full. LevelDB keeps at most two of them. */
  readonly bufferBytes: number;
  /** The target size of the SSTables that LevelDB's compactions write. */
  readonly fileBytes: number;
  /**
   * The size of the SSTables that flushes and earlier releases write, if larger than `fileBytes`. A compaction needs
   * disk space to rewrite them.
   */
  readonly largeFileBytes?: number;
}

interface CompactedDatabase {
  recordCount(): number;
  /** Runs a write in order with all other writes, unless an earlier write has failed. */
  write(write: () => Promise<void>): Promise<void>;
  /** Forces LevelDB to flush its own memtable to an SSTable. */
  flushToTables(): Promise<void>;
  /** Resolves once the database's background scans have ended. */
  closeOwnCursors(): Promise<void>;
}

/** Erases replaced and removed rows from a database's files, and estimates the disk space that compactions need. */
export class Compactor {
  readonly #level: LevelHandle;
  readonly #tables: VerifiedTables;
  readonly #limits: CompactionLimits;
  readonly #database: CompactedDatabase;
  #tableBytes = 0;
  /** The number of rows replaced or removed since the last full compaction. LevelDB may have dropped some already. */
  #staleRows = 0;
  /**
   * Whether the files may hold replaced or removed rows from before LevelDB was opened. `#staleRows` does not count
   * those rows.
   */
  #mayHaveUncountedGarbage = true;
  /** The disk space that LevelDB may need at any moment: for flushing its own memtables, and for the output of one compaction. */
  compactionReserveBytes = 0;

  constructor(level: LevelHandle, tables: VerifiedTables, limits: CompactionLimits, database: CompactedDatabase) {
    this.#level = level;
    this.#tables = tables;
    this.#limits = limits;
    this.#database = database;
  }

  /** Updates the estimates after a batch was written that replaced or removed `staleRows` rows. */
  onBatch(staleRows: number): Promise<void> {
    this.#staleRows += staleRows;
    return this.refreshEstimates();
  }

  /** Updates the estimates from the current size of the files. */
  async refreshEstimates(): Promise<void> {
    this.#tableBytes = await this.#level.approximateBytes(FIRST_KEY, LAST_KEY);
    const { bufferBytes, fileBytes, largeFileBytes = fileBytes } = this.#limits;
    this.compactionReserveBytes = 2 * bufferBytes + Math.min(this.#tableBytes, COMPACTED_FILES_MAX * largeFileBytes);
  }

  bytesIn({ first, last }: LevelKeyRange): Promise<number> {
    return this.#level.approximateBytes(first, last);
  }

  /** Splits a range into pieces that `compact` handles in about a second each. */
  async splitIntoPieces({ first, last }: LevelKeyRange): Promise<readonly LevelKeyRange[]> {
    // `coldReads` moves reads that would wait for the disk to the thread pool.
    const tableStartKeys = await this.#tables.coldReads.run(() => this.#tables.tableFirstKeys(first, last));
    const starts = [first, ...tableStartKeys.filter((_key, at) => at % PIECE_TABLES === PIECE_TABLES - 1)];
    return starts.map((start, at) => ({ first: start, last: starts[at + 1] ?? last }));
  }

  /**
   * Drops the replaced and removed rows of a range. LevelDB does that a few SSTables at a time, so it needs only
   * `compactionReserveBytes`.
   */
  async compact({ first, last }: LevelKeyRange): Promise<void> {
    await this.#level.compact(first, last);
    await this.refreshEstimates();
  }

  /** Resets the garbage estimate after all keys were compacted. */
  onAllCompacted(): void {
    this.#staleRows = 0;
    this.#mayHaveUncountedGarbage = false;
  }

  /** Estimates the disk space that `eraseRemoved` needs: it may rewrite all live rows before LevelDB deletes any old file. */
  get fullCompactionBytes(): number {
    const liveFraction = (this.#database.recordCount() + 1) / (this.#database.recordCount() + this.#staleRows + 1);
    return 2 * this.#limits.bufferBytes + this.#tableBytes * liveFraction;
  }

  /** An upper bound on the fraction of rows on disk that are garbage, because they were replaced or removed. */
  get garbageFraction(): number {
    return this.#mayHaveUncountedGarbage ? 1 : this.#staleRows / (this.#database.recordCount() + this.#staleRows + 1);
  }

  /**
   * Runs a full compaction, which erases replaced and removed rows from the disk. No cursor from before this call may
   * still be open, because LevelDB would keep the replaced SSTables for it. Writes wait while a piece is compacted, so
   * the caller can use `beforePiece`, which is awaited before each piece, to let running writes finish.
   * @throws the error of LevelDB
   */
  async eraseRemoved(beforePiece?: () => Promise<void> | undefined): Promise<void> {
    await this.#database.closeOwnCursors();
    await this.#database.flushToTables();
    for (const piece of await this.splitIntoPieces({ first: FIRST_KEY, last: LAST_KEY })) {
      await beforePiece?.();
      await this.#rewriteTables(piece);
    }
    // The manifest records the key at which each level's last compaction ended, and could thus retain a removed key.
    // So end with a compaction of `LAST_KEY`, a sentinel that sorts after all real keys.
    const writeLastKey = () => this.#database.write(() => this.#level.put(LAST_KEY, EMPTY_VALUE, { sync: true }));
    await writeLastKey();
    await this.#level.compact(LAST_KEY, LAST_KEY);
    // A compaction does not report failures, so make another write, which does.
    await writeLastKey();
    this.onAllCompacted();
    await this.refreshEstimates();
  }

  async #rewriteTables({ first, last }: LevelKeyRange): Promise<void> {
    // LevelDB rewrites an SSTable of the deepest level only if a table in a higher level overlaps it. To create that
    // overlap without changing any data, write a tombstone for a nonexistent key in each table's range.
    await this.#database.write(async () => {
      // Refreshes the cached list of SSTables.
      this.#tables.refreshTableList();
      const starts = [first, ...(await this.#tables.coldReads.run(() => this.#tables.tableFirstKeys(first, last)))];
      const batch = this.#level.batch();
      for (const start of starts) batch.del(Buffer.concat([Buffer.from(start), JUST_AFTER]));
      return batch.write({ sync: true });
    });
    await this.#database.flushToTables();
    // The first round misses the deepest level if LevelDB has created that level in the meantime.
    for (let round = 0; round < 2; round++) await this.#level.compact(first, last);
  }
}
