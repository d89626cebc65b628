import { readSync } from 'node:fs';
import { readEntryLength, readVerifiedEntryNumber, SECTOR_BYTES } from './log-entry.ts';

/** A search for entries reads this many bytes at a time, so that it need not hold a whole segment in memory. */
const WINDOW_BYTES = 1024 * 1024;

export interface FoundEntry {
  readonly number: number;
  readonly bytes: Buffer;
}

/** Finds intact entries in a segment of the write-ahead log. It reads synchronously, because it runs only before a store opens. */
export class SegmentReader {
  readonly #fd: number;
  readonly #bytes: number;
  readonly #salt: number | undefined;

  /** If `salt` is undefined, the reader accepts entries with any salt. */
  constructor(fd: number, bytes: number, salt: number | undefined) {
    this.#fd = fd;
    this.#bytes = bytes;
    this.#salt = salt;
  }

  /** Returns the entry at the offset `at`, or `undefined` if no intact entry begins there. */
  entryAt(at: number): FoundEntry | undefined {
    if (at + SECTOR_BYTES > this.#bytes) return undefined;
    const length = readEntryLength(this.#read(at, SECTOR_BYTES), this.#salt);
    if (length === undefined || at + length > this.#bytes) return undefined;
    const bytes = this.#read(at, length);
    const number = readVerifiedEntryNumber(bytes);
    return number === undefined ? undefined : { number, bytes };
  }

  /** Tries every sector from `start` on, and yields each intact entry, even after a corrupt entry. */
  *entriesFrom(start: number): Generator<FoundEntry> {
    for (let from = start; from + SECTOR_BYTES <= this.#bytes; from += WINDOW_BYTES) {
      const window = this.#read(from, Math.min(WINDOW_BYTES, this.#bytes - from));
      for (let at = 0; at + SECTOR_BYTES <= window.length; at += SECTOR_BYTES) {
        if (readEntryLength(window.subarray(at, at + SECTOR_BYTES), this.#salt) === undefined) continue;
        const entry = this.entryAt(from + at);
        if (entry) yield entry;
      }
    }
  }

  #read(at: number, length: number): Buffer {
    const bytes = Buffer.alloc(length);
    for (let read = 0; read < length;) {
      const count = readSync(this.#fd, bytes, read, length - read, at + read);
      if (count === 0)
        throw new Error(
          `a commit log file is truncated: it ends at byte ${at + read} of ${this.#bytes}; check the disk, and that no other process changes the store's files`,
        );
      read += count;
    }
    return bytes;
  }
}
