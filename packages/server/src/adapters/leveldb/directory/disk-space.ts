import { type StatsFs, statfsSync } from 'node:fs';
import { StoreFailedError } from '../../../ports/store.ts';
import { messageOf } from '../message-of.ts';

/**
 * Writes are refused while less than this is free, except those that free space. LevelDB must never meet a full disk, because after a
 * failed write it refuses all others until it is reopened.
 */
export const RESERVE_BYTES = 64 * 1024 * 1024;
/** A store does not open with less free space than this, because the lock file and LevelDB's manifest must fit. */
export const OPEN_BYTES_MIN = 1024 * 1024;

/**
 * The free space is cached for this long while at least `AMPLE_BYTES` are to spare. Asking the system for each commit would take 1 % of the
 * time under load.
 */
export const FREE_SPACE_CACHE_MS = 100;
const AMPLE_BYTES = 1024 * 1024 * 1024;

/** The estimated disk overhead of a row until it is compacted: its keys, its index entry, and the temporary copies of both. */
const BYTES_PER_ROW = 512;

/** Estimates the disk space for flushing these rows. Their bytes are written twice: to LevelDB's own log, and to an SSTable. */
export function bytesToWrite(rows: number, bytes: number): number {
  return 2 * bytes + rows * BYTES_PER_ROW;
}

/** How much is free on a disk. */
export class DiskSpace {
  readonly #path: string;
  readonly #reserveBytes: number;
  #cachedBytesFree = 0;
  #cachedAtMs = 0;

  constructor(path: string, reserveBytes: number) {
    this.#path = path;
    this.#reserveBytes = reserveBytes;
  }

  /** Whether `bytes` can be written without touching the reserve. If much more is free, the answer may be a moment old. */
  hasRoomFor(bytes: number): boolean {
    const needed = bytes + this.#reserveBytes;
    const isAmple =
      this.#cachedBytesFree - needed >= AMPLE_BYTES && performance.now() - this.#cachedAtMs < FREE_SPACE_CACHE_MS;
    return isAmple || this.bytesFree() >= needed;
  }

  /** Whether `OPEN_BYTES_MIN` would still be free after writing `bytes`, so that the store could be opened again. Uses no cached figure. */
  hasRoomToOpenAfter(bytes: number): boolean {
    return this.bytesFree() - bytes >= OPEN_BYTES_MIN;
  }

  get totalBytes(): number {
    const metrics = this.#metrics();
    return metrics.blocks * blockBytesOf(metrics);
  }

  /** Asks the system how many bytes this process may still write, and caches the answer. */
  bytesFree(): number {
    const metrics = this.#metrics();
    this.#cachedBytesFree = metrics.bavail * blockBytesOf(metrics);
    this.#cachedAtMs = performance.now();
    return this.#cachedBytesFree;
  }

  /** @throws StoreFailedError */
  #metrics(): StatsFs {
    try {
      return statfsSync(this.#path);
    } catch (error) {
      throw new StoreFailedError(messageOf(error), { cause: error });
    }
  }
}

/**
 * Returns the size in bytes of the blocks that `statfs` counts. That is `frsize`, which older versions of Node do not report. The fallback
 * `bsize` is usually the same, but 256 times as large on virtiofs.
 */
function blockBytesOf({ frsize, bsize }: StatsFs): number {
  return frsize || bsize;
}
