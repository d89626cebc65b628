import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { xxh32 } from '@node-rs/xxhash';
import type { StoredRow } from '../../ports/store.ts';
import type { KeylessRow } from '../commit-batch.ts';
import { CorruptReadError } from './corruption/corrupt-file.ts';
import { SEQUENCE_BYTES, writeSequence } from './key-codec.ts';
import { ALL_KEYS, spansOverlap, type TableSpan } from './sstable/table-file.ts';

// The on-disk format of a store in LevelDB: its keys, and the encoding of their values. Existing stores depend on all
// of it. Commits go to Meridian's own write-ahead log first, and a *flush* later writes them to LevelDB in bulk.

/** The name of LevelDB's own directory, which is next to the files of Meridian's write-ahead log. */
export const LEVELDB_FILES_DIRECTORY = 'rows';

/**
 * The first character of a LevelDB key says what kind of entry it is:
 * - `record`: a row, by its key
 * - `index`: an entry of the index of rows by sequence
 * - `dead`: an entry of the index of deleted and expiring rows by time
 * - `position`: how far the writes of another store have been replicated to this store
 * - `metadataEntry`: a named metadata entry
 * - `head`: the store's main metadata, see `Head`
 */
export const KEY_PREFIX = { record: 'r', index: 'i', dead: 'd', position: 'p', metadataEntry: 'n', head: 'h' } as const;
type Kind = (typeof KEY_PREFIX)[keyof typeof KEY_PREFIX];
export const HEAD_KEY = KEY_PREFIX.head;
/** The key of the store's `MigrationOrigin`. It exists only if the store was migrated from LMDB. */
export const ORIGIN_KEY = 'o';
/** This key exists once the migration from LMDB is final: releases that use LMDB can no longer open the store. */
export const MIGRATION_FINAL_KEY = 'f';
/** The key of the record count. Every batch updates the count, so that it is correct even after an interrupted flush. */
export const RECORD_COUNT_KEY = 'c';

/** The key ranges of the store's metadata: everything except the records and the two indexes. */
export const METADATA_SPANS: readonly TableSpan[] = [
  { first: RECORD_COUNT_KEY, last: RECORD_COUNT_KEY },
  { first: MIGRATION_FINAL_KEY, last: HEAD_KEY },
  { first: KEY_PREFIX.metadataEntry, last: `${KEY_PREFIX.position}\xff` },
];

/** Whether an SSTable with this key range may hold any of the store's metadata. True if the range is unknown. */
export function mayHoldMetadata(table = ALL_KEYS): boolean {
  return METADATA_SPANS.some((span) => spansOverlap(span, table));
}

/** Sentinel keys that sort before and after all other keys. */
export const FIRST_KEY = '\0';
export const LAST_KEY = '\u{10ffff}';
export const EMPTY_VALUE = Buffer.alloc(0);

/** The first format number of a LevelDB store. Formats 1 to 3 are LMDB stores. */
export const FIRST_FORMAT = 4;
export const NEWEST_FORMAT = 13;
/** From this format on, each row is written with a checksum of its own. */
export const CHECKSUM_FORMAT = 6;

/**
 * Once a cluster requires `version` of the protocol between nodes, no node may roll back to a release without it.
 * Returns the format number that enforces this, since a release refuses to open a format that it does not know.
 * Formats 6 to 13 differ only in their number. 6 to 10 are the first that 0.4.0 to 0.8.0, respectively, cannot open,
 * 11 locks out 0.9.0 and 0.10.0, 12 locks out 0.11.0, and 13 locks out 0.12.0.
 */
export function formatForProtocol(version: number): number {
  if (version >= 20) return 13;
  if (version >= 19) return 12;
  if (version >= 18) return 11;
  if (version >= 17) return 10;
  if (version >= 16) return 9;
  return version >= 15 ? 8 : 7;
}

export function isKnownFormat(format: number): boolean {
  return Number.isInteger(format) && format >= FIRST_FORMAT && format <= NEWEST_FORMAT;
}

/** Numbers in keys are padded to this many base-32 digits, so that whole numbers up to 2^53 sort correctly as text. */
export const KEY_NUMBER_DIGITS = 11;
export const encodeKeyNumber = (number: number): string => number.toString(32).padStart(KEY_NUMBER_DIGITS, '0');
export const decodeKeyNumber = (text: string, at: number): number =>
  Number.parseInt(text.slice(at, at + KEY_NUMBER_DIGITS), 32);

/** The store's main metadata. Each flush writes it last. */
export interface Head {
  readonly id: StoreId;
  /** The store's latest sequence number as of the flush. */
  readonly sequence: Sequence;
  /** The number of the last entry of the write-ahead log that has been flushed to LevelDB. */
  readonly logNumber: number;
  /** The random number that identifies the entries of the write-ahead log. */
  readonly logSalt: number;
  /** The minimum length of each log segment. A shorter file is corrupt. */
  readonly logBytes: number;
  /**
   * Releases up to 0.5.0 can trigger a bug in LevelDB's snapshots that resurrects old rows (see `LevelHandle`). Startup
   * looks for such rows unless this flag says that there are none. The affected releases do not know the flag, and drop
   * it with their first flush. So the store is checked again after a rollback to one of them.
   */
  readonly isSound?: true;
}

/** The value of `HEAD_KEY`. */
export interface StoredHead extends Head {
  readonly format: number;
}

/** Describes the LMDB store from which this store was migrated. The field names are stored on disk. */
export interface MigrationOrigin {
  /** Identifies the LMDB store's last commit, so that later writes to that store are noticed. */
  readonly mark: string;
  /** When the LMDB store's log files were last modified. This reveals later writes even if it cannot be opened. */
  readonly lastWrite: string | undefined;
  /**
   * File creation times: `formerBirth` of the LMDB file, and `birth` of the first log segment. A node detects that it
   * runs on a copy of its disk by a change in `Store.fileCreationTime`. The migration's new files must not look like a
   * copy, so that property stays `formerBirth` for as long as the segment's creation time is `birth`.
   */
  readonly formerBirth: string | undefined;
  readonly birth: string | undefined;
}

/*
 * A row is stored as an 8-byte sequence, then the record. The first byte of a sequence is always 0. A row with a
 * checksum has `CHECKSUM_MARK` there instead, and ends with an XXH32 of its key and bytes. Unlike a block checksum, the
 * row checksum is not recomputed when a compaction copies a corrupt row.
 */
const CHECKSUM_MARK = 0xff;
const CHECKSUM_BYTES = 4;
export const ROW_OVERHEAD_BYTES = SEQUENCE_BYTES + CHECKSUM_BYTES;

/** Encodes a row at the start of `target`, and returns that part. */
export function encodeRow(
  key: RecordKey,
  { sequence, record }: KeylessRow,
  withChecksum: boolean,
  target: Buffer,
): Buffer {
  const end = writeSequence(sequence, target, 0) + record.length;
  target.set(record, SEQUENCE_BYTES);
  if (!withChecksum) return target.subarray(0, end);
  target[0] = CHECKSUM_MARK;
  return target.subarray(0, target.writeUInt32LE(checksumOf(key, target, end), end));
}

function checksumOf(key: RecordKey, value: Buffer, end: number): number {
  return xxh32(value.subarray(0, end), xxh32(key));
}

export function hasChecksum(value: Buffer): boolean {
  return value[0] === CHECKSUM_MARK;
}

/** Decodes a row. Returns `undefined` if the row is detectably corrupt. */
export function decodeRowIfIntact(key: RecordKey, value: Buffer): StoredRow | undefined {
  const end = value.length - (hasChecksum(value) ? CHECKSUM_BYTES : 0);
  if (end < SEQUENCE_BYTES) return undefined;
  if (hasChecksum(value) ? value.readUInt32LE(end) !== checksumOf(key, value, end) : value[0] !== 0) return undefined;
  const sequence = ((value[1] as number) * 2 ** 48 + value.readUIntBE(2, 6)) as Sequence;
  // The record is a plain `Uint8Array`, like the records from all other sources. A single `Buffer` among them would
  // make V8 recompile every decoder into slower code.
  return {
    key,
    sequence,
    record: new Uint8Array(value.buffer, value.byteOffset + SEQUENCE_BYTES, end - SEQUENCE_BYTES),
  };
}

/** @throws CorruptReadError */
export function decodeRow(key: RecordKey, value: Buffer): StoredRow {
  const row = decodeRowIfIntact(key, value);
  if (!row) throw new CorruptReadError();
  return row;
}

/** A row in the index by sequence, with the length of its record. */
export interface IndexEntry {
  readonly key: RecordKey;
  readonly sequence: Sequence;
  readonly bytes: number;
}

/** Where the key begins in the value of an index entry, which has the form `<record length> <key>`. */
export function keyOffsetInIndexValue(text: string): number {
  return text.indexOf(' ') + 1;
}

export function decodeIndexEntry([levelKey, value]: readonly [string, Buffer]): IndexEntry {
  const text = value.toString('utf8');
  const start = keyOffsetInIndexValue(text);
  return {
    key: text.slice(start) as RecordKey,
    sequence: decodeKeyNumber(levelKey, 1) as Sequence,
    bytes: Number(text.slice(0, start - 1)),
  };
}

export function rangeOfPrefix(kind: Kind): { readonly gte: string; readonly lt: string } {
  return { gte: kind, lt: String.fromCharCode(kind.charCodeAt(0) + 1) };
}

export function jsonBytes(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

export function parseJsonBytes(bytes: Buffer): unknown {
  return JSON.parse(bytes.toString('utf8'));
}

/**
 * Returns the file creation time that the store reports (`Store.fileCreationTime`). If that time changes between
 * startups, the node concludes that it runs on a restored copy. A migration from LMDB creates new files, but must not
 * look like a copy.
 * Example: the LMDB file was created in January (`origin.formerBirth`), and the migration created the log in March
 * (`origin.birth`). While the log's creation time (`birth`) is still March, January is reported. Any other time means
 * that the log was copied, and is reported as it is.
 */
export function reportedCreationTime(
  birth: string | undefined,
  origin: MigrationOrigin | undefined,
): string | undefined {
  return origin && birth === origin.birth ? origin.formerBirth : birth;
}
