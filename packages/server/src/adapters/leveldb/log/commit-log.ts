import { constants, fdatasync, writeSync } from 'node:fs';
import { type FileHandle, open, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { invariant } from '@meridian/core/base/invariant';
import { StoreOpenError } from '../../../ports/store.ts';
import { CorruptStoreError } from '../corruption/corrupt-file.ts';
import { messageOf } from '../message-of.ts';
import { isFileLostError } from '../sstable/table-file.ts';
import { decodeEntry, type LogEntry, readEntrySalt, roundUpToSectors, SECTOR_BYTES } from './log-entry.ts';
import { SegmentReader } from './segment-reader.ts';

export const SEGMENT_FILES = ['commits-0.log', 'commits-1.log'] as const;
/**
 * The size of one segment of the write-ahead log: room for about 16,000 small single commits, or 80,000 rows in batches. Segments are
 * preallocated with zeros, because a sync that must also record a new file length takes twice as long.
 */
export const SEGMENT_BYTES = 16 * 1024 * 1024;
/**
 * Entries up to this size are written synchronously. Longer ones go to the thread pool, because copying them into the page cache would
 * block the event loop.
 */
const INLINE_BYTES_MAX = 256 * 1024;
/**
 * A scratch buffer for read-ahead. The thread pool reads this far past a segment's last entry, and the
 * bytes are discarded. See `#readAhead`.
 */
const READ_AHEAD_BUFFER = Buffer.allocUnsafeSlow(2 * INLINE_BYTES_MAX);

interface Segment {
  readonly handle: FileHandle;
  /** The offset at which the next entry is written. */
  end: number;
  /** The length of the file. */
  bytes: number;
}

/** What was found in the log when it was opened. */
export interface OpenedLog {
  readonly log: CommitLog;
  /** The commits to replay, in order. Their numbers have no gaps. */
  readonly entries: readonly LogEntry[];
}

/**
 * The write-ahead log of the embedded store. It holds the commits that have not been flushed to LevelDB yet. One append and one sync make a
 * commit durable. The log rotates between two files, the *segments*, and overwrites each from its start.
 *
 * Invariants:
 * - Entries are numbered without gaps. A failed append uses up no number.
 * - A segment is overwritten only after all of its commits have been flushed to LevelDB.
 * - The log does not rotate while a failed entry may still be on disk, so recovery never finds two entries with the same number.
 */
export class CommitLog {
  /** A random number that every entry of this log carries. It distinguishes real entries from stored values that only look like entries. */
  readonly salt: number;
  /** The length to which each segment file was preallocated. A shorter file has lost data. */
  readonly bytesMin: number;
  readonly #segments: readonly [Segment, Segment];
  #activeIndex: 0 | 1 = 0;
  #lastEntryNumber: number;
  /** Whether an entry whose append failed may still be on disk after the last good entry. Recovery must not replay it. */
  #mayHaveFailedEntry = false;

  private constructor(segments: readonly [Segment, Segment], number: number, salt: number, bytesMin: number) {
    this.salt = salt;
    this.bytesMin = bytesMin;
    this.#segments = segments;
    this.#lastEntryNumber = number;
  }

  /**
   * Creates the empty log of a new store. It overwrites any files that an interrupted creation has left.
   * @throws StoreOpenError UNREADABLE if a log with commits exists, because its database is then missing; NO_SPACE, NOT_WRITABLE
   */
  static async create(path: string, segmentBytes: number, salt: number): Promise<CommitLog> {
    const segments: Segment[] = [];
    try {
      for (const file of SEGMENT_FILES) await ensureNoCommits(path, file);
      for (const file of SEGMENT_FILES) {
        const handle = await open(join(path, file), constants.O_RDWR | constants.O_CREAT | constants.O_TRUNC, 0o600);
        segments.push({ handle, end: 0, bytes: segmentBytes });
        await fillWithZeros(handle, segmentBytes);
      }
      return new CommitLog(segments as [Segment, Segment], 0, salt, segmentBytes);
    } catch (error) {
      for (const { handle } of segments) await handle.close();
      throw creationError(path, 2 * segmentBytes, error);
    }
  }

  /**
   * Opens an existing log, and returns the entries to replay: those with numbers above `lastFlushedNumber`.
   * LevelDB already has the entries up to that number. If `bytesMin` is given, each file must be at least that long.
   * With `isReadOnly`, the files are not changed.
   * @throws CorruptStoreError if an entry in the middle is corrupt, or if a file is too short or missing: acknowledged writes would be lost
   */
  static async open(
    path: string,
    lastFlushedNumber: number,
    salt: number,
    bytesMin?: number,
    isReadOnly = false,
  ): Promise<OpenedLog> {
    const segments: Segment[] = [];
    try {
      const entriesOfAllSegments: LogEntry[] = [];
      const tailsToErase: (readonly [FileHandle, number])[] = [];
      for (const file of SEGMENT_FILES) {
        const handle = await openSegment(path, file);
        const { size } = await handle.stat();
        segments.push({ handle, end: 0, bytes: size });
        // Sync the file before its entries are used. A killed process may have left them only in the page cache, where a power loss would
        // remove them. If the log is opened for writing, `eraseTail` below syncs each file that it changes.
        if (isReadOnly) await handle.sync();
        if (size < (bytesMin ?? 0))
          throw corruptionError([file], path, `${file} has ${size} bytes of the ${bytesMin} it should have`);
        const { entries, end } = readUnflushedEntries(
          new SegmentReader(handle.fd, size, salt),
          lastFlushedNumber,
          join(path, file),
        );
        entriesOfAllSegments.push(...entries);
        if (end !== undefined && end < size) tailsToErase.push([handle, end]);
      }
      const entries = entriesOfAllSegments.sort((left, right) => left.number - right.number);
      entries.forEach(({ number }, at) => {
        if (number !== lastFlushedNumber + at + 1)
          throw corruptionError(SEGMENT_FILES, path, `its commit log lacks commit ${lastFlushedNumber + at + 1}`);
      });
      if (!isReadOnly) for (const [handle, end] of tailsToErase) await eraseTail(handle, end);
      const last = entries.at(-1)?.number ?? lastFlushedNumber;
      const shortest = Math.min(...segments.map(({ bytes }) => bytes));
      return { log: new CommitLog(segments as [Segment, Segment], last, salt, bytesMin ?? shortest), entries };
    } catch (error) {
      for (const { handle } of segments) await handle.close();
      if (error instanceof StoreOpenError) throw error;
      const why = `its commit log cannot be read and written (${messageOf(error)})`;
      throw isFileLostError(error) ? corruptionError(SEGMENT_FILES, path, why) : unreadableError(path, why, error);
    }
  }

  /** The number of the last durable entry. */
  get lastEntryNumber(): number {
    return this.#lastEntryNumber;
  }

  /** The number of bytes used in the active segment. */
  get activeSegmentBytesUsed(): number {
    return (this.#segments[this.#activeIndex] as Segment).end;
  }

  get bytesOnDisk(): number {
    return this.#segments[0].bytes + this.#segments[1].bytes;
  }

  /** Whether recovery might replay a commit whose append has failed, because the entry could not be erased. */
  get mayReplayFailedCommit(): boolean {
    return this.#mayHaveFailedEntry;
  }

  /**
   * Appends and syncs an entry, which must carry the next number. The entry is durable when this resolves. After a failure, the next entry
   * reuses its number and its offset.
   * @throws the error of the file system
   */
  async append(entry: Buffer): Promise<void> {
    const segment = this.#segments[this.#activeIndex] as Segment;
    const { handle, end } = segment;
    try {
      if (entry.length <= INLINE_BYTES_MAX) writeAllSync(handle.fd, entry, end);
      else await writeAll(handle, entry, end);
      await syncData(handle.fd);
    } catch (error) {
      await this.#eraseFailedEntry(segment);
      throw error;
    }
    this.#mayHaveFailedEntry = false;
    this.#lastEntryNumber += 1;
    segment.end += entry.length;
    segment.bytes = Math.max(segment.bytes, segment.end);
    // Read ahead after a segment's first entry, and whenever the log reaches another multiple of `INLINE_BYTES_MAX`.
    if (end === 0 || (end % INLINE_BYTES_MAX) + entry.length >= INLINE_BYTES_MAX) this.#readAhead(segment);
  }

  /**
   * Loads the next pages into the page cache. To write part of an uncached page, the system must first
   * read the page from disk, and the event loop must not wait for that.
   */
  #readAhead({ handle, end }: Segment): void {
    handle.read(READ_AHEAD_BUFFER, 0, READ_AHEAD_BUFFER.length, end).catch(() => undefined);
  }

  /**
   * Erases a failed entry by zeroing its first sector, so that recovery cannot replay it. If that fails too, the next commit overwrites it.
   */
  async #eraseFailedEntry(segment: Segment): Promise<void> {
    try {
      writeAllSync(segment.handle.fd, Buffer.alloc(SECTOR_BYTES), segment.end);
      await syncData(segment.handle.fd);
      this.#mayHaveFailedEntry = false;
    } catch {
      this.#mayHaveFailedEntry = true;
    }
  }

  /**
   * Retries erasing a log entry whose append has failed. Call it before the log rotates. The next commit reuses the failed entry's number
   * in the other segment, so recovery could otherwise find two entries with that number.
   * @throws if the entry still cannot be erased
   */
  async ensureFailedEntryErased(): Promise<void> {
    if (!this.#mayHaveFailedEntry) return;
    await this.#eraseFailedEntry(this.#segments[this.#activeIndex] as Segment);
    if (this.#mayHaveFailedEntry)
      throw new Error('a failed commit could not be erased from the commit log; check the disk');
  }

  /** Continues the log at the start of the other segment. That segment must have been flushed, and no failed entry may be left. */
  rotate(): void {
    invariant(!this.#mayHaveFailedEntry, 'the log rotates only after a failed entry has been erased');
    this.#activeIndex = this.#activeIndex === 0 ? 1 : 0;
    (this.#segments[this.#activeIndex] as Segment).end = 0;
  }

  /** Truncates the inactive segment to its usual size, if large commits have made it more than twice as long. */
  async trimInactiveSegment(segmentBytes: number): Promise<void> {
    const inactiveSegment = this.#segments[this.#activeIndex === 0 ? 1 : 0] as Segment;
    const bytes = Math.max(segmentBytes, this.bytesMin);
    if (inactiveSegment.bytes <= bytes * 2) return;
    await inactiveSegment.handle.truncate(bytes);
    inactiveSegment.bytes = bytes;
  }

  /** Overwrites the inactive segment with zeros. All of its commits must have been flushed to LevelDB. */
  async zeroInactiveSegment(): Promise<void> {
    const { handle, bytes } = this.#segments[this.#activeIndex === 0 ? 1 : 0] as Segment;
    await fillWithZeros(handle, bytes);
  }

  async close(): Promise<void> {
    for (const { handle } of this.#segments) await handle.close();
  }
}

async function openSegment(path: string, file: string): Promise<FileHandle> {
  try {
    return await open(join(path, file), constants.O_RDWR);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ENOENT')
      throw new StoreOpenError(
        'NOT_WRITABLE',
        `${join(path, file)} cannot be read and written (${code}): check its owner and permissions`,
        error,
      );
    throw new CorruptStoreError(
      [{ name: file }],
      `the store at ${path} cannot be opened: its commit log file ${file} is missing`,
      error,
    );
  }
}

/**
 * Reads the entries of one segment above `lastFlushedNumber`, and stops at the first corrupt entry. A corrupt last
 * entry is harmless: it may be an append torn by a crash, which was never acknowledged. But if an intact newer
 * entry follows, the corrupt entry had been acknowledged, so this function throws.
 */
function readUnflushedEntries(segment: SegmentReader, lastFlushedNumber: number, file: string): EntriesOfSegment {
  const entries: LogEntry[] = [];
  let at = 0;
  let last = 0;
  for (let entry = segment.entryAt(at); entry !== undefined; entry = segment.entryAt(at)) {
    if (at > 0 && entry.number !== last + 1) break;
    if (entry.number > lastFlushedNumber) entries.push(decodeEntry(entry.bytes));
    last = entry.number;
    at += roundUpToSectors(entry.bytes.length);
  }
  // A segment is flushed as a whole. So if its first entries were flushed, it has nothing to replay. Return no `end`,
  // because the caller zeroes the sector there. The rest of the file was not examined, and may hold a newer entry.
  if (at > 0 && last <= lastFlushedNumber) return { entries, end: undefined };
  for (const laterEntry of segment.entriesFrom(at)) {
    if (laterEntry.number > Math.max(last, lastFlushedNumber))
      throw corruptionError([basename(file)], file, `a commit before ${laterEntry.number} is damaged`);
  }
  return { entries, end: at };
}

interface EntriesOfSegment {
  readonly entries: readonly LogEntry[];
  /** The offset just after the last valid entry. `undefined` if the whole segment has been flushed to LevelDB. */
  readonly end: number | undefined;
}

/**
 * Erases what a failed commit may have left after the last valid entry: zeroes the next sector, and syncs the file.
 *
 * This is needed even if the sector looks empty. After a failed sync, Linux treats the pages as written, so the disk may differ from the
 * page cache. The failed commit could then reappear after a power loss, beside a later commit with the same number.
 */
async function eraseTail(handle: FileHandle, at: number): Promise<void> {
  await writeAll(handle, Buffer.alloc(SECTOR_BYTES), at);
  await handle.sync();
}

function unreadableError(where: string, why: string, cause?: unknown): StoreOpenError {
  return new StoreOpenError('UNREADABLE', `the store cannot be opened: ${where}: ${why}`, cause);
}

function corruptionError(names: readonly string[], where: string, why: string): CorruptStoreError {
  return new CorruptStoreError(
    names.map((name) => ({ name })),
    unreadableError(where, why).message,
  );
}

/**
 * Salvages the intact entries above `lastFlushedNumber` from a corrupt log, in order but possibly with gaps.
 * Real entries are recognized by the log's salt, a random number that each of them carries. If `salt` is unknown, it is read from
 * the first entry of each file, the only position where a client's value cannot be mistaken for an entry.
 */
export async function salvageLogEntries(
  path: string,
  lastFlushedNumber: number,
  salt: number | undefined,
): Promise<readonly LogEntry[]> {
  const entries: LogEntry[] = [];
  for (const file of SEGMENT_FILES) {
    let handle: FileHandle | undefined;
    try {
      handle = await open(join(path, file));
      const { size } = await handle.stat();
      const first = salt === undefined ? new SegmentReader(handle.fd, size, undefined).entryAt(0) : undefined;
      if (salt === undefined && !first) continue;
      for (const { number, bytes } of new SegmentReader(
        handle.fd,
        size,
        first ? readEntrySalt(first.bytes) : salt,
      ).entriesFrom(0))
        if (number > lastFlushedNumber) entries.push(decodeEntry(bytes));
    } catch (error) {
      if (!isFileLostError(error)) throw error;
    } finally {
      await handle?.close();
    }
  }
  return entries.sort((left, right) => left.number - right.number);
}

/**
 * Deletes the segment files of a log that has no commits yet.
 * @throws StoreOpenError UNREADABLE if the log has commits
 */
export async function removeEmptyLog(path: string): Promise<void> {
  for (const file of SEGMENT_FILES) await ensureNoCommits(path, file);
  for (const file of SEGMENT_FILES) await rm(join(path, file), { force: true });
}

/**
 * Throws if this segment file holds a commit, which protects the log from being overwritten or deleted. A log with commits but no
 * LevelDB directory means that the directory was moved away. If the directory is moved back, it needs these commits.
 */
async function ensureNoCommits(path: string, file: string): Promise<void> {
  const handle = await open(join(path, file), 'r').catch(() => undefined);
  if (!handle) return;
  try {
    const { size } = await handle.stat();
    // The salt is unknown here. With `undefined`, the reader accepts any salt.
    if (!new SegmentReader(handle.fd, size, undefined).entryAt(0)) return;
    throw unreadableError(
      path,
      `${file} has commits, but the store's LevelDB data is missing; put its leveldb directory back, or follow the runbook "A lost disk"`,
    );
  } finally {
    await handle.close();
  }
}

function creationError(path: string, bytes: number, error: unknown): StoreOpenError {
  if (error instanceof StoreOpenError) return error;
  const { code } = error as NodeJS.ErrnoException;
  if (code === 'ENOSPC' || code === 'EDQUOT')
    return new StoreOpenError(
      'NO_SPACE',
      `the disk of ${path} has too little room for the store's commit log, which takes ${bytes} bytes: free some space, and start the node again`,
      error,
    );
  return new StoreOpenError(
    'NOT_WRITABLE',
    `cannot create the commit log at ${path} (${messageOf(error)}): check the disk and the directory's permissions`,
    error,
  );
}

function writeAllSync(fd: number, bytes: Buffer, at: number): void {
  for (let written = 0; written < bytes.length;) {
    written += writeSync(fd, bytes, written, bytes.length - written, at + written);
  }
}

async function writeAll(handle: FileHandle, bytes: Buffer, at: number): Promise<void> {
  for (let written = 0; written < bytes.length;) {
    written += (await handle.write(bytes, written, bytes.length - written, at + written)).bytesWritten;
  }
}

function syncData(fd: number): Promise<void> {
  return new Promise((resolve, reject) => fdatasync(fd, (error) => (error ? reject(error) : resolve())));
}

/**
 * Segments are zeroed in writes of this size, because small writes make later commits cheaper. Linux caches the bytes of
 * one write as one unit, and each later write or sync in that unit goes through all of its pages.
 * Measured CPU time per commit: 50 us with units of 1 MiB, 36 us with units of 64 KiB.
 */
const ZEROS_BYTES = 64 * 1024;

async function fillWithZeros(handle: FileHandle, bytes: number): Promise<void> {
  const zeros = Buffer.alloc(ZEROS_BYTES);
  for (let at = 0; at < bytes; at += zeros.length)
    await writeAll(handle, zeros.subarray(0, Math.min(zeros.length, bytes - at)), at);
  await handle.sync();
}
