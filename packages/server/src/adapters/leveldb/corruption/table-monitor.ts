// The scrubber, which verifies the checksums of LevelDB's SSTables at startup and in the background.

import { existsSync } from 'node:fs';
import { type FileHandle, open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { openFileStats } from '../../system/machine-stats.ts';
import type { DiskSpace } from '../directory/disk-space.ts';
import { SerialQueue } from '../serial-queue.ts';
import { isFileLostError, tableFileName } from '../sstable/table-file.ts';
import { type CorruptFile, findTableCorruption } from './corrupt-file.ts';

/** The size in bytes of each live SSTable, by its file number. */
export type TableSizes = ReadonlyMap<number, number>;

/**
 * The SSTables that the scrubber keeps open: live tables, and tables that a compaction has replaced but that are not
 * verified yet.
 */
export interface OpenTables {
  openTableSizes(): TableSizes;
  descriptorOf(number: number): number | undefined;
  /** Whether a table was just written or verified, so that it is probably in the page cache. */
  isLikelyInPageCache(number: number, nowMs: number): boolean;
}

export interface MonitorLimits {
  /**
   * How many bytes of SSTables are verified before a store opens, newest first. For the remaining
   * tables, startup checks only the file length.
   */
  readonly startBytes: number;
  /**
   * Verification of the remaining tables is delayed for this long after startup, because a node needs
   * the CPU most while V8 compiles its code.
   */
  readonly firstAfterMs: number;
  /** The rate of background verification. The default takes a few percent of one core. */
  readonly bytesPerSecond: number;
  /** The minimum time between two background verifications of the same file. */
  readonly againAfterMs: number;
  /** The interval at which LevelDB's live files are listed. */
  readonly listEveryMs: number;
}

const MONITOR_LIMITS: MonitorLimits = {
  startBytes: 1024 * 1024 * 1024,
  firstAfterMs: 60_000,
  bytesPerSecond: 8 * 1024 * 1024,
  againAfterMs: 5_000,
  listEveryMs: 500,
};

/**
 * These three constants set how often each table is verified again: about every 3 hours in a store of 1 GB, and at
 * least once a week. A store of up to `SMALL_BYTES` is verified every `againAfterMs`. The scrubber reads at
 * `bytesPerSecond` while tables are due, and idles in between, which gives this lower average. That is enough, because
 * every read verifies the blocks that it uses, so the scrubber only has to find corruption in data that is never read.
 */
const AVERAGE_BYTES_PER_SECOND = 100_000;
const PASS_MS_MAX = 7 * 24 * 3_600_000;
const SMALL_BYTES = 16 * 1024 * 1024;
/** Listing takes time per SSTable, so it is done less often if there are more tables than this. */
const LISTED_TABLES = 500;
/**
 * How long a table is assumed to stay in the page cache after it was written or verified. Over a longer period,
 * compactions could write more than a small page cache holds.
 */
const IN_PAGE_CACHE_MS = 60_000;

/** At most this many SSTables are kept open, which covers 32 GiB. */
const OPEN_TABLES_MAX = 4_096;
/**
 * Open SSTables take at most this fraction of the process's open-file limit. LevelDB takes up to a fifth, and connections need the rest.
 */
const OPEN_TABLES_SHARE_MAX = 1 / 3;
/**
 * SSTables are kept open only while this much disk space is free, beyond the space that the store always keeps free.
 * An open file keeps its space after a compaction has deleted it, so LevelDB could otherwise fill a nearly full disk.
 */
const FREE_BYTES_TO_KEEP_OPEN = 1024 * 1024 * 1024;

/** The `checkedAtMs` of a table that has not been verified since startup. */
const NEVER = Number.NEGATIVE_INFINITY;

interface Table {
  readonly number: number;
  readonly bytes: number;
  /** An open handle, which keeps the file readable after a compaction has deleted it. */
  openHandle: FileHandle | undefined;
  checkedAtMs: number;
}

export interface MonitoredDatabase {
  /** Returns the live SSTables, or `undefined` while LevelDB is closed. */
  listTables(): TableSizes | undefined;
  onCorruption(): void;
  /** Called when a file could not be verified for a reason other than corruption. Verification is retried later. */
  onError(error: unknown): void;
}

/**
 * A scrubber: it verifies the checksums of LevelDB's SSTables at startup, continuously in the
 * background, and once more after a compaction has replaced them.
 * The last check is needed because a compaction hides corruption: it copies a corrupt block to a new file with a valid checksum,
 * or drops the block, and deletes the old file. So up to `OPEN_TABLES_MAX` files are kept open, and closed only after
 * that check.
 */
export class TableMonitor implements OpenTables {
  readonly #directory: string;
  readonly #space: Pick<DiskSpace, 'hasRoomFor'>;
  readonly #limits: MonitorLimits;
  readonly #tables = new Map<number, Table>();
  readonly #corruptFiles = new Map<string, CorruptFile>();
  /** Serializes the operations that open or close the files that are kept open. */
  readonly #updates = new SerialQueue();
  readonly #stopped = new AbortController();
  /** `undefined` until `start`, that is, while the store is still being opened. */
  #database: MonitoredDatabase | undefined;
  #startedAtMs = 0;
  #openCount = 0;
  #openMax = OPEN_TABLES_MAX;
  #loops: Promise<unknown> | undefined;

  constructor(directory: string, space: Pick<DiskSpace, 'hasRoomFor'>, limits: Partial<MonitorLimits> = {}) {
    this.#directory = directory;
    this.#space = space;
    this.#limits = { ...MONITOR_LIMITS, ...limits };
  }

  /** The corrupt files found so far. */
  get corruptFiles(): readonly CorruptFile[] {
    return [...this.#corruptFiles.values()];
  }

  openTableSizes(): TableSizes {
    return new Map(
      [...this.#tables.values()].filter(({ openHandle }) => openHandle).map(({ number, bytes }) => [number, bytes]),
    );
  }

  descriptorOf(number: number): number | undefined {
    return this.#tables.get(number)?.openHandle?.fd;
  }

  isLikelyInPageCache(number: number, nowMs: number): boolean {
    const table = this.#tables.get(number);
    // An unknown table was written since the last listing.
    return !table || nowMs - table.checkedAtMs < IN_PAGE_CACHE_MS;
  }

  /**
   * Verifies SSTables before a store opens, and returns the corrupt tables. The newest tables, and those
   * that opening will read (`isReadOnOpening`), are verified in full. For the others, only the length is checked.
   * Call it before LevelDB is opened, which may compact files immediately.
   */
  async checkAtStart(sizes: TableSizes, isReadOnOpening: (number: number) => boolean): Promise<readonly CorruptFile[]> {
    const { openFilesMax } = await openFileStats();
    if (openFilesMax !== null) this.#openMax = Math.min(OPEN_TABLES_MAX, OPEN_TABLES_SHARE_MAX * openFilesMax);
    this.#trackNewTables(sizes);
    await this.#openOrCloseLiveTables(sizes);
    let bytesLeft = this.#limits.startBytes;
    for (const table of this.#tables.values()) {
      if (bytesLeft > 0 || isReadOnOpening(table.number) || !(await this.#hasExpectedLength(table)))
        await this.#verifyTable(table);
      bytesLeft -= table.bytes;
    }
    return this.corruptFiles;
  }

  #hasExpectedLength({ number, bytes }: Table): Promise<boolean> {
    return stat(this.#pathOf(number)).then(
      ({ size }) => size >= bytes,
      () => false,
    );
  }

  /** Closes and forgets all files without verifying them. Call it when the database is replaced, since the new one reuses their numbers. */
  async releaseAllTables(): Promise<void> {
    for (const table of [...this.#tables.values()]) await this.#release(table, /* isReplaced */ false);
  }

  start(database: MonitoredDatabase): void {
    this.#database = database;
    this.#startedAtMs = performance.now();
    this.#loops = Promise.all([
      this.#repeat(() => this.verifyReplacedTables()),
      this.#repeat(() => this.#verifyDueTables()),
    ]);
  }

  async #repeat(work: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopped;
    let lastReported: string | undefined;
    while (!signal.aborted) {
      try {
        await work();
      } catch (error) {
        if (!signal.aborted && String(error) !== lastReported) this.#database?.onError(error);
        lastReported = String(error);
      }
      await this.#pause(this.#limits.listEveryMs * Math.max(1, this.#tables.size / LISTED_TABLES)).catch(
        () => undefined,
      );
    }
  }

  /**
   * Sleeps between two steps of background work.
   * @throws once the monitor is stopped
   */
  #pause(delayMs: number): Promise<void> {
    return sleep(delayMs, undefined, { ref: false, signal: this.#stopped.signal });
  }

  /** Verifies and closes the SSTables that compactions have replaced, which frees their space. It is not throttled, so that it keeps up. */
  verifyReplacedTables(): Promise<void> {
    return this.#updates.run(async () => {
      const sizes = this.#database?.listTables();
      if (!sizes || this.#stopped.signal.aborted) return;
      this.#trackNewTables(sizes);
      await this.#openOrCloseLiveTables(sizes);
      // A table that is no longer listed was replaced, so `true` has it verified before it is closed.
      for (const table of [...this.#tables.values()]) if (!sizes.has(table.number)) await this.#release(table, true);
    });
  }

  /** Opens the live SSTables if the disk has space to spare, and closes them otherwise. */
  async #openOrCloseLiveTables(liveSizes: TableSizes): Promise<void> {
    const hasRoom = this.#hasRoomToKeepOpen();
    for (const table of [...this.#tables.values()].filter(({ number }) => liveSizes.has(number))) {
      const { openHandle } = table;
      if (openHandle && !hasRoom) {
        table.openHandle = undefined;
        this.#openCount -= 1;
        await openHandle.close();
      } else if (!openHandle && hasRoom && this.#openCount < this.#openMax) {
        table.openHandle = await open(this.#pathOf(table.number)).catch(() => undefined);
        if (table.openHandle) this.#openCount += 1;
      }
    }
  }

  #hasRoomToKeepOpen(): boolean {
    try {
      return this.#space.hasRoomFor(FREE_BYTES_TO_KEEP_OPEN);
    } catch {
      // The directory is gone, which the next commit reports.
      return false;
    }
  }

  #trackNewTables(sizes: TableSizes): void {
    const added = [...sizes].filter(([number]) => !this.#tables.has(number)).sort(([one], [other]) => other - one);
    for (const [number, bytes] of added) {
      // A table that appears after `start` has just been written, and is treated as just verified. Otherwise, under
      // heavy writes, the scrubber would be busy with new files and never reach the older ones.
      const checkedAtMs = this.#database ? performance.now() : NEVER;
      this.#tables.set(number, { number, bytes, openHandle: undefined, checkedAtMs });
    }
  }

  /** Closes and forgets a table. If a compaction has replaced it, it is first verified through its open handle. */
  async #release({ number, bytes, openHandle }: Table, isReplaced: boolean): Promise<void> {
    try {
      if (openHandle && isReplaced)
        this.#recordCorruption(await findTableCorruption(tableFileName(number), openHandle, bytes));
    } finally {
      this.#tables.delete(number);
      if (openHandle) this.#openCount -= 1;
      await openHandle?.close();
    }
  }

  /** Verifies, at a limited rate, the tables that were never verified or whose last verification is too old. */
  async #verifyDueTables(): Promise<void> {
    const { firstAfterMs, againAfterMs, bytesPerSecond } = this.#limits;
    let totalBytes = 0;
    for (const { bytes } of this.#tables.values()) totalBytes += bytes;
    const passMs = Math.min(PASS_MS_MAX, (1_000 * (totalBytes - SMALL_BYTES)) / AVERAGE_BYTES_PER_SECOND);
    const dueAtMs = performance.now() - Math.max(againAfterMs, passMs);
    const isEarly = performance.now() - this.#startedAtMs < firstAfterMs;
    const due = [...this.#tables.values()].filter(({ checkedAtMs }) =>
      checkedAtMs === NEVER ? !isEarly : checkedAtMs <= dueAtMs,
    );
    const afterRead = (bytes: number) => this.#pause((1_000 * bytes) / bytesPerSecond);
    for (const table of due) if (this.#tables.has(table.number)) await this.#verifyTable(table, afterRead);
  }

  /** Verifies an SSTable and records any corruption. Opens the file by name, as LevelDB would, so that a missing file is detected. */
  async #verifyTable(table: Table, afterRead?: (bytes: number) => Promise<void>): Promise<void> {
    const { number, bytes } = table;
    let file: FileHandle;
    try {
      file = await open(this.#pathOf(number));
    } catch (error) {
      if (!isFileLostError(error)) throw error;
      const isInUse = !this.#database || this.#database.listTables()?.has(number);
      // A missing file that LevelDB still uses counts as corruption. But if `CURRENT` is missing too, the whole
      // directory is probably gone and may be restored intact, so nothing is reported.
      if (isInUse && existsSync(join(this.#directory, 'CURRENT')))
        this.#recordCorruption({ name: tableFileName(number) });
      return;
    }
    try {
      this.#recordCorruption(await findTableCorruption(tableFileName(number), file, bytes, afterRead));
      table.checkedAtMs = performance.now();
    } finally {
      await file.close();
    }
  }

  #recordCorruption(corrupt: CorruptFile | undefined): void {
    if (!corrupt || this.#corruptFiles.has(corrupt.name)) return;
    this.#corruptFiles.set(corrupt.name, corrupt);
    this.#database?.onCorruption();
  }

  #pathOf(number: number): string {
    return join(this.#directory, tableFileName(number));
  }

  /**
   * Stops the scrubber, and verifies the files that the last compactions have replaced. Call it once LevelDB is closed. Set
   * `isSuspect` if LevelDB has reported corruption: all files are then verified, until a corrupt file is found.
   */
  async close(isSuspect: boolean): Promise<void> {
    this.#stopped.abort();
    await this.#loops;
    await this.#updates.run(async () => {
      const tables = [...this.#tables.values()];
      for (const table of tables) await this.#release(table, !existsSync(this.#pathOf(table.number)));
      for (const table of tables) if (isSuspect && this.#corruptFiles.size === 0) await this.#verifyTable(table);
    });
  }
}
