import { maskedCrc32c } from '../sstable/checksum.ts';

// Parses the record format of LevelDB's own log and its manifest: https://github.com/google/leveldb/blob/main/doc/log_format.md
const BLOCK_BYTES = 32 * 1024;
const HEADER_BYTES = 7;
const LENGTH_AT = 4;
const TYPE_AT = 6;
/** A record is a whole change (1), or its first (2), middle (3) or last (4) fragment. */
const TYPE = { full: 1, last: 4 } as const;

/**
 * Returns the changes (write batches or manifest edits) before the first corrupt change, and the
 * offset at which they end. One change may span several records.
 */
export function parseIntactChanges(bytes: Buffer): { readonly changes: readonly Buffer[]; readonly end: number } {
  const changes: Buffer[] = [];
  let pieces: Buffer[] = [];
  let end = 0;
  for (let record = recordAt(bytes, 0); record; record = recordAt(bytes, record.end)) {
    pieces.push(record.payload);
    if (record.type !== TYPE.full && record.type !== TYPE.last) continue;
    changes.push(pieces.length === 1 ? record.payload : Buffer.concat(pieces));
    pieces = [];
    ({ end } = record);
  }
  return { changes, end };
}

/**
 * Whether an intact record follows the first invalid record at or after the offset `end`. If so, the file is corrupt.
 * If not, the file may just have a torn, unsynced tail.
 */
export function hasIntactRecordAfter(bytes: Buffer, end: number): boolean {
  let corruptAt = end;
  for (let record = recordAt(bytes, end); record; record = recordAt(bytes, record.end)) corruptAt = record.end;
  for (let offset = corruptAt + 1; offset < bytes.length; offset++) if (recordAt(bytes, offset)) return true;
  return false;
}

interface LogRecord {
  readonly type: number;
  readonly payload: Buffer;
  readonly end: number;
}

/** Parses the record at an offset. Returns `undefined` if there is none, or if it is incomplete or corrupt. */
function recordAt(bytes: Buffer, at: number): LogRecord | undefined {
  const bytesLeftInBlock = BLOCK_BYTES - (at % BLOCK_BYTES);
  const start = bytesLeftInBlock < HEADER_BYTES ? at + bytesLeftInBlock : at;
  if (start + HEADER_BYTES > bytes.length) return undefined;
  const type = bytes.readUInt8(start + TYPE_AT);
  const end = start + HEADER_BYTES + bytes.readUInt16LE(start + LENGTH_AT);
  if (type < TYPE.full || type > TYPE.last || end > bytes.length) return undefined;
  if (bytes.readUInt32LE(start) !== maskedCrc32c(bytes.subarray(start + TYPE_AT, end))) return undefined;
  return { type, payload: bytes.subarray(start + HEADER_BYTES, end), end };
}
