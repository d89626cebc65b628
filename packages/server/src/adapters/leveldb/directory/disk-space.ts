import { type StatsFs, statfsSync } from 'node:fs';
import { StoreFailedError } from '../../../ports/store.ts';
import { messageOf } from '../message-of.ts';

/**
 * While less than this is free, writes are rejected unless they free space. LevelDB must never hit a full
 * disk, because after a failed write it rejects all further writes until it is reopened.
 */
export const RESERVE_BYTES = 64 * 1024 * 1024;
/** A store does not open with less free space than this, because the lock file and LevelDB's manifest must fit. */
export const FREE_BYTES_TO_OPEN_MIN = 1024 * 1024;

/**
 * The free space is cached for this long while at least `AMPLE_BYTES` are to spare. Querying the
 * system for each commit would take 1% of the time under load.
 */
export const FREE_SPACE_CACHE_MS = 100;
const AMPLE_BYTES = 1024 * 1024 * 1024;

/** The estimated disk overhead of a row until it is compacted: its keys, its index entry, and the temporary copies of both. */
const BYTES_PER_ROW = 512;

/** Estimates the disk space for flushing these rows. Their bytes are written twice: to LevelDB's own log, and to an SSTable. */
export function estimateFlushBytes(rows: number, bytes: number): number {
  return 2 * bytes + rows * BYTES_PER_ROW;
}

/** Tracks the free space on a disk. */
export class DiskSpace {
  readonly #path: string;
  readonly #reserveBytes: number;
  #cachedBytesFree = 0;
  #cachedAtMs = 0;

  constructor(path: string, reserveBytes: number) {
    this.#path = path;
    this.#reserveBytes = reserveBytes;
  }

  /** Whether `bytes` can be written without using the reserve. If much more is free, the result may be slightly stale. */
  hasRoomFor(bytes: number): boolean {
    const needed = bytes + this.#reserveBytes;
    const isAmple =
      this.#cachedBytesFree - needed >= AMPLE_BYTES && performance.now() - this.#cachedAtMs < FREE_SPACE_CACHE_MS;
    return isAmple || this.bytesFree() >= needed;
  }

  /**
   * Whether `FREE_BYTES_TO_OPEN_MIN` would still be free after writing `bytes`, so that the store could be
   * opened again. Never uses the cached value.
   */
  hasRoomToOpenAfter(bytes: number): boolean {
    return this.bytesFree() - bytes >= FREE_BYTES_TO_OPEN_MIN;
  }

  get totalBytes(): number {
    const metrics = this.#metrics();
    return metrics.blocks * metrics.frsize;
  }

  /** Queries how many bytes this process may still write, and caches the result. */
  bytesFree(): number {
    const metrics = this.#metrics();
    this.#cachedBytesFree = metrics.bavail * metrics.frsize;
    this.#cachedAtMs = performance.now();
    return this.#cachedBytesFree;
  }

  /**
   * The counts are in blocks of `frsize` bytes. `bsize` is 256 times as large on virtiofs.
   * @throws StoreFailedError
   */
  #metrics(): StatsFs {
    try {
      return statfsSync(this.#path);
    } catch (error) {
      throw new StoreFailedError(messageOf(error), { cause: error });
    }
  }
}
