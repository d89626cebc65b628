// The binary format of the entries in the embedded store's write-ahead log: encoding, validation and decoding.

import { crc32 } from 'node:zlib';
import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import type { CommitChanges, StoreState } from '../../commit-batch.ts';
import { readSequence, SEQUENCE_BYTES, writeSequence, writeText } from '../key-codec.ts';

/**
 * One commit in the write-ahead log. Its header has 24 bytes: a magic number, the CRC-32 of all that follows, the
 * length of the payload, the log's salt and the number of the entry. The payload follows.
 * Entries start at multiples of 512 bytes. A disk writes whole sectors, so a torn entry does not corrupt the previous entry.
 * The salt is a secret random number, because a client's value may contain bytes that look like an entry. Log files are
 * overwritten in place, so recovery can find such leftover bytes, and without the salt would replay them as a commit.
 */
export interface LogEntry {
  /** The number of the previous entry plus one. Numbering continues across rotations and restarts. */
  readonly number: number;
  /** The store's sequence number after this commit. */
  readonly sequence: Sequence;
  readonly rows: readonly { readonly key: RecordKey; readonly sequence: Sequence; readonly record: Uint8Array }[];
  readonly removed: readonly RecordKey[];
  readonly state: StateChange | undefined;
}

/** A commit's changes to the store's metadata. Most commits change only the sequence, and have no `StateChange`. */
export interface StateChange {
  readonly id: StoreId;
  /** The replication positions that changed. Each says how far this store has merged the writes of the given store. */
  readonly positions: readonly (readonly [StoreId, StreamPosition])[];
  /** The stores whose replication positions were deleted. */
  readonly forgotten: readonly StoreId[];
  /** The named metadata entries that changed. */
  readonly notes: readonly (readonly [string, string])[];
}

export const SECTOR_BYTES = 512;
const MAGIC = 0x314c_4d4d;
const CRC_AT = 4;
const LENGTH_AT = 8;
const SALT_AT = 12;
const NUMBER_AT = 16;
const HEADER_BYTES = 24;
/** The fixed part of an encoded row: its key's length, its sequence, and its record's length. */
const ROW_BYTES = 2 + SEQUENCE_BYTES + 4;
const BUFFER_BYTES = 256 * 1024;
/** A grown buffer is kept up to this size. A node that has fallen behind would otherwise allocate a new buffer for each commit. */
const KEPT_BYTES_MAX = 2 * 1024 * 1024;

/** Encodes all entries into the same buffer, so each must be on disk before the next one is encoded. */
export class LogEntryWriter {
  readonly #salt: number;
  #buffer = Buffer.alloc(BUFFER_BYTES);
  #at = 0;

  constructor(salt: number) {
    this.#salt = salt;
  }

  /** Encodes a commit as a log entry, padded to whole sectors. The result is valid until the next call. */
  encode(number: number, changes: CommitChanges): Buffer {
    const { before, after, rows, removed } = changes;
    const state = stateChange(before, after);
    const stateBytes = state === undefined ? EMPTY : Buffer.from(JSON.stringify(state));
    this.#makeRoom(encodedBytesMax(changes) + stateBytes.length);
    this.#at = HEADER_BYTES;
    this.#writeSequence(after.sequence);
    this.#writeBytes(stateBytes);
    this.#writeUint32(rows.length);
    for (const { key, sequence, record } of rows) {
      this.#writeKey(key);
      this.#writeSequence(sequence);
      this.#writeBytes(record);
    }
    this.#writeUint32(removed.length);
    for (const { key } of removed) this.#writeKey(key);
    return this.#finish(number);
  }

  #finish(number: number): Buffer {
    const buffer = this.#buffer;
    const end = this.#at;
    buffer.writeUInt32LE(MAGIC, 0);
    buffer.writeUInt32LE(end - HEADER_BYTES, LENGTH_AT);
    buffer.writeUInt32LE(this.#salt, SALT_AT);
    writeSequence(number, buffer, NUMBER_AT);
    buffer.writeUInt32LE(crc32(buffer.subarray(LENGTH_AT, end)), CRC_AT);
    const padded = roundUpToSectors(end);
    buffer.fill(0, end, padded);
    return buffer.subarray(0, padded);
  }

  #makeRoom(bytes: number): void {
    if (bytes > this.#buffer.length) this.#buffer = Buffer.alloc(roundUpToSectors(bytes));
    else if (this.#buffer.length > KEPT_BYTES_MAX && bytes <= BUFFER_BYTES) this.#buffer = Buffer.alloc(BUFFER_BYTES);
  }

  #writeUint32(value: number): void {
    this.#at = this.#buffer.writeUInt32LE(value, this.#at);
  }

  #writeSequence(value: number): void {
    this.#at = writeSequence(value, this.#buffer, this.#at);
  }

  #writeKey(key: string): void {
    const end = writeText(key, this.#buffer, this.#at + 2);
    this.#buffer.writeUInt16LE(end - this.#at - 2, this.#at);
    this.#at = end;
  }

  #writeBytes(bytes: Uint8Array): void {
    this.#writeUint32(bytes.length);
    this.#buffer.set(bytes, this.#at);
    this.#at += bytes.length;
  }
}

const EMPTY = Buffer.alloc(0);

export function roundUpToSectors(bytes: number): number {
  return Math.ceil(bytes / SECTOR_BYTES) * SECTOR_BYTES;
}

/** Returns an upper bound for the encoded size of a commit, not counting its `StateChange`. */
function encodedBytesMax({ rows, removed }: CommitChanges): number {
  // The payload has four fixed fields: the sequence, a length and two counts. A UTF-16 unit is at most 3 UTF-8 bytes.
  let bytes = HEADER_BYTES + 4 * SEQUENCE_BYTES;
  for (const { key, record } of rows) bytes += ROW_BYTES + key.length * 3 + record.length;
  for (const { key } of removed) bytes += 2 + key.length * 3;
  return bytes;
}

function stateChange(before: StoreState, after: StoreState): StateChange | undefined {
  if (before.id === after.id && before.positions === after.positions && before.notes === after.notes) return undefined;
  return {
    id: after.id,
    positions: changedEntries(before.positions, after.positions),
    forgotten: [...before.positions.keys()].filter((origin) => !after.positions.has(origin)),
    notes: changedEntries(before.notes, after.notes),
  };
}

function changedEntries<Key, Value>(before: ReadonlyMap<Key, Value>, after: ReadonlyMap<Key, Value>): [Key, Value][] {
  return before === after ? [] : [...after].filter(([key, value]) => before.get(key) !== value);
}

/** Applies a log entry to the store's metadata, and returns the new state. */
export function applyEntryToState(before: StoreState, { sequence, state }: LogEntry): StoreState {
  if (!state) return { ...before, sequence };
  const positions = new Map(before.positions);
  for (const origin of state.forgotten) positions.delete(origin);
  for (const [origin, position] of state.positions) positions.set(origin, position);
  return { id: state.id, sequence, positions, notes: new Map([...before.notes, ...state.notes]) };
}

/**
 * Returns the length of the entry that begins with this sector, or `undefined` if none does. If `salt` is given, the entry must carry it.
 */
export function readEntryLength(sector: Buffer, salt: number | undefined): number | undefined {
  if (sector.readUInt32LE(0) !== MAGIC) return undefined;
  if (salt !== undefined && sector.readUInt32LE(SALT_AT) !== salt) return undefined;
  return HEADER_BYTES + sector.readUInt32LE(LENGTH_AT);
}

export function readEntrySalt(entry: Buffer): number {
  return entry.readUInt32LE(SALT_AT);
}

/** The number of an entry, or `undefined` if its CRC is wrong. */
export function readVerifiedEntryNumber(entry: Buffer): number | undefined {
  if (crc32(entry.subarray(LENGTH_AT)) !== entry.readUInt32LE(CRC_AT)) return undefined;
  return readSequence(entry, NUMBER_AT);
}

/** Decodes an entry. Its CRC must have been verified, because nothing is validated here. Records are copied out of `entry`. */
export function decodeEntry(entry: Buffer): LogEntry {
  let at = HEADER_BYTES;
  const uint32 = (): number => {
    at += 4;
    return entry.readUInt32LE(at - 4);
  };
  const sequence = (): Sequence => {
    at += SEQUENCE_BYTES;
    return readSequence(entry, at - SEQUENCE_BYTES) as Sequence;
  };
  const bytes = (length: number): Buffer => {
    at += length;
    return entry.subarray(at - length, at);
  };
  const key = (): RecordKey => {
    at += 2;
    return bytes(entry.readUInt16LE(at - 2)).toString('utf8') as RecordKey;
  };
  const lastSequence = sequence();
  const stateText = bytes(uint32());
  const rows = Array.from({ length: uint32() }, () => ({
    key: key(),
    sequence: sequence(),
    record: new Uint8Array(bytes(uint32())),
  }));
  const removed = Array.from({ length: uint32() }, key);
  return {
    number: readSequence(entry, NUMBER_AT),
    sequence: lastSequence,
    rows,
    removed,
    state: stateText.length === 0 ? undefined : (JSON.parse(stateText.toString('utf8')) as StateChange),
  };
}
