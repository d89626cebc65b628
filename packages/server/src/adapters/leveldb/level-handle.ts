import { ClassicLevel, type DatabaseOptions, type Iterator } from 'classic-level';
import { SerialQueue } from './serial-queue.ts';

type Level = ClassicLevel<string, Buffer>;
export type LevelOptions = Pick<
  DatabaseOptions<string, Buffer>,
  'blockSize' | 'cacheSize' | 'createIfMissing' | 'maxFileSize' | 'maxOpenFiles' | 'writeBufferSize'
>;

export interface Range {
  readonly gte: string;
  readonly lt: string;
  readonly reverse?: boolean;
  /** Returns the values as strings, which are cheaper than buffers. Read them with `String`. */
  readonly valueEncoding?: 'utf8';
}

/** Reads a range as it was when the cursor was opened. A cursor blocks no write, but keeps replaced tables on disk until it is closed. */
export type Cursor = Pick<Iterator<Level, string, Buffer>, 'nextv' | 'seek' | 'close'>;

/** Changes that are written atomically. Call either `write` or `discard`. */
export interface LevelBatch {
  put(key: string, value: Uint8Array): void;
  /** A key may be given as bytes, if it is not valid UTF-8. */
  del(key: string | Buffer): void;
  write(options: { readonly sync: boolean }): Promise<void>;
  discard(): Promise<void>;
}

/** A cursor fetches about this many bytes from LevelDB at a time. Other requests wait while they are converted and verified. */
const BYTES_READ = 128 * 1024;

/**
 * The only code that calls LevelDB. Version 1.20 returns old values and removed rows if a compaction has
 * kept two versions of a key for a snapshot (adapters/leveldb/README.md). So this class enforces one
 * rule: **no write reaches a table while an older snapshot is open.**
 * Only the next write or a manual compaction can move a write from LevelDB's memtable to a table. So writes and
 * compactions run one at a time, and each first waits until the open snapshots are closed. No snapshot is exposed to
 * callers, and none stays open for longer than LevelDB itself uses it.
 */
export class LevelHandle {
  readonly #level: Level;
  /** LevelDB 1.20 reads uninitialized memory if it fills a cache of size 0. */
  readonly #fillCache: boolean;
  readonly #writesAndCompactions = new SerialQueue();
  /** The `getMany` calls in flight. Each holds a snapshot. */
  readonly #lookups = new Set<Promise<unknown>>();

  private constructor(level: Level, fillCache: boolean) {
    this.#level = level;
    this.#fillCache = fillCache;
  }

  /** @throws the error of LevelDB */
  static async open(directory: string, options: LevelOptions): Promise<LevelHandle> {
    const level: Level = new ClassicLevel(directory, { ...options, keyEncoding: 'utf8', valueEncoding: 'buffer' });
    try {
      await level.open();
    } catch (error) {
      throw (error as Error).cause ?? error;
    }
    return new LevelHandle(level, options.cacheSize !== 0);
  }

  get directory(): string {
    return this.#level.location;
  }

  get isOpen(): boolean {
    return this.#level.status === 'open';
  }

  /** Reads the current values of these keys on the thread pool. */
  getMany(keys: string[]): Promise<(Buffer | undefined)[]> {
    const lookup = this.#level.getMany(keys, { fillCache: this.#fillCache });
    this.#lookups.add(lookup);
    return lookup.finally(() => this.#lookups.delete(lookup));
  }

  /**
   * Opens one cursor per range, all at the same point in time.
   * A LevelDB iterator needs no snapshot: it takes only the snapshot's sequence number, and pins the tables
   * and memtables that it reads. But classic-level would open a snapshot for the iterator's whole lifetime.
   * So it is given a snapshot that is closed before this call returns.
   */
  openCursors<const Ranges extends readonly Range[]>(...ranges: Ranges): { readonly [At in keyof Ranges]: Cursor } {
    // An iterator registers each read with its snapshot, which would throw once the snapshot is closed.
    const snapshot = Object.assign(this.#level.snapshot(), { ref: () => {}, unref: () => {} });
    try {
      return ranges.map((range) =>
        this.#level.iterator({ ...range, snapshot, highWaterMarkBytes: BYTES_READ, fillCache: false }),
      ) as { [At in keyof Ranges]: Cursor };
    } finally {
      // This releases the snapshot synchronously, and cannot fail.
      void snapshot.close();
    }
  }

  batch(): LevelBatch {
    const batch = this.#level.batch();
    return {
      put: (key, value) => void batch.put(key, value as Buffer),
      del: (key) => void (typeof key === 'string' ? batch.del(key) : batch.del(key, { keyEncoding: 'buffer' })),
      write: (options) => this.#runAfterSnapshotsClose(() => batch.write(options)),
      discard: () => batch.close(),
    };
  }

  put(key: string, value: Buffer, options = { sync: false }): Promise<void> {
    return this.#runAfterSnapshotsClose(() => this.#level.put(key, value, options));
  }

  /**
   * Flushes LevelDB's memtable, and compacts the tables that have keys from `first` to `last`. LevelDB
   * does not report a failure of either step.
   * Writes wait until this ends, so keep the range small. They must not resume after the flush: another
   * flush during a manual compaction can crash LevelDB 1.20.
   */
  compact(first: string, last: string): Promise<void> {
    return this.#runAfterSnapshotsClose(() => this.#level.compactRange(first, last));
  }

  #runAfterSnapshotsClose(change: () => Promise<void>): Promise<void> {
    return this.#writesAndCompactions.run(async () => {
      // A lookup that starts during this wait sees all earlier writes, so it need not be awaited.
      if (this.#lookups.size > 0) await Promise.allSettled(this.#lookups);
      await change();
    });
  }

  /** About how many bytes the tables use for the keys from `first` to `last`. */
  approximateBytes(first: string, last: string): Promise<number> {
    return this.#level.approximateSize(first, last);
  }

  /** LevelDB's own description of its tables, level by level. */
  describeTables(): string {
    return this.#level.getProperty('leveldb.sstables');
  }

  /** Also closes all cursors. */
  close(): Promise<void> {
    return this.#level.close();
  }
}
