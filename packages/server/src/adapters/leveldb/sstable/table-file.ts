import type { FileHandle } from 'node:fs/promises';
import { invariant } from '@meridian/core/base/invariant';
import { LevelByteReader } from './byte-reader.ts';
import { maskedCrc32c } from './checksum.ts';
import { uncompress } from './snappy.ts';

/**
 * Reads LevelDB's SSTables, called tables here, and verifies their checksums. classic-level has no option that makes LevelDB do so.
 * https://github.com/google/leveldb/blob/main/doc/table_format.md
 *
 * Keys are Latin-1 strings here, one character for each byte, so that `<` orders them as LevelDB does.
 */

export const FOOTER_BYTES = 48;
const MAGIC = 0xdb47_7524_8b80_fb57n;
/** Each block is followed by a trailer: one byte that says whether it is compressed, and the checksum. */
export const TRAILER_BYTES = 5;
/** LevelDB appends a suffix to each key: one byte that is 0 for a deletion, and seven with a sequence number. */
export const KEY_SUFFIX_BYTES = 8;
/** Blocks are read and verified in chunks of this size. One chunk takes about 0.3 ms of event loop time. */
export const READ_CHUNK_BYTES = 256 * 1024;

/** The keys from `first` to `last`, both included. */
export interface TableSpan {
  readonly first: string;
  readonly last: string;
}

/** The range of all keys. Keys are UTF-8, so none contains the byte 0xff. */
export const ALL_KEYS: TableSpan = { first: '', last: '\xff' };

export function spansOverlap(one: TableSpan, other: TableSpan): boolean {
  return one.first <= other.last && other.first <= one.last;
}

export function spanContains({ first, last }: TableSpan, key: string): boolean {
  return first <= key && key <= last;
}

/** A block's offset in the file, and its length without the trailer. */
export interface BlockHandle {
  readonly at: number;
  readonly bytes: number;
}

/**
 * The location and key range of a data block. An SSTable's index gives only the upper bound of each block. So the range begins at the upper
 * bound of the previous block, or at the empty key for the first block.
 */
export interface TableBlock extends BlockHandle, TableSpan {}

export interface TableIndex {
  readonly blocks: readonly TableBlock[];
  /** Whether the table's Bloom filter is intact. A corrupt filter makes LevelDB miss keys that exist. */
  readonly isFilterIntact: boolean;
}

export interface ReadBlock {
  readonly block: TableBlock;
  /** The block's bytes, followed by the byte that says whether they are compressed. `undefined` if the block is corrupt. */
  readonly intactBytes: Buffer | undefined;
}

export interface TableEntry {
  readonly key: string;
  /** LevelDB's own sequence number for this entry. Among the entries of a key, the highest one is current. */
  readonly version: number;
  /** `undefined` if the entry deletes the key. */
  readonly value: Buffer | undefined;
}

export const tableFileName = (number: number): string => `${String(number).padStart(6, '0')}.ldb`;

export const stripKeySuffix = (stored: Buffer): string =>
  stored.toString('latin1', 0, stored.length - KEY_SUFFIX_BYTES);

/** Reads the index of an SSTable. Returns `undefined` if the file is shorter than `fileBytes`, or if its footer or index is corrupt. */
export async function readIndex(file: FileHandle, fileBytes: number): Promise<TableIndex | undefined> {
  const footer = fileBytes < FOOTER_BYTES ? undefined : await read(file, fileBytes - FOOTER_BYTES, FOOTER_BYTES);
  const readAt = async ({ at, bytes }: BlockHandle) =>
    at + bytes < fileBytes ? verifyBlock(await read(file, at, bytes + TRAILER_BYTES)) : undefined;
  const handles = footer && parseFooter(footer);
  const index = handles && (await readAt(handles.index));
  if (!handles || !index) return undefined;
  const blocks = parseIndexBlock(index);
  const filters = await readAt(handles.filters);
  let isFilterIntact = filters !== undefined;
  for (const [, value] of filters ? decodeBlockPairs(filters) : [])
    if (!(await readAt(readBlockHandle(new LevelByteReader(value))))) isFilterIntact = false;
  return { blocks, isFilterIntact };
}

/**
 * Lists the blocks in an index. Every table is checked at least once, so this avoids the buffer views that
 * `decodeBlockPairs` would allocate. LevelDB never prefix-compresses the keys of an index.
 */
function parseIndexBlock(index: Buffer): readonly TableBlock[] {
  const body = uncompressEntries(index);
  const reader = new LevelByteReader(body);
  const blocks: TableBlock[] = [];
  for (let first = ''; !reader.isAtEnd;) {
    invariant(reader.varint() === 0, 'the keys of an index are whole');
    const keyBytes = reader.varint();
    reader.varint(); // the length of the block handle
    const keyAt = reader.skip(keyBytes);
    const last = body.toString('latin1', keyAt, keyAt + keyBytes - KEY_SUFFIX_BYTES);
    blocks.push({ at: reader.varint(), bytes: reader.varint(), first, last });
    first = last;
  }
  return blocks;
}

/**
 * Reads the locations of two blocks from the footer: `index`, and `filters`, LevelDB's metaindex block, whose entries
 * point to the Bloom filters. The footer has no checksum, so parsing may fail or return garbage.
 */
export function parseFooter(
  footer: Buffer,
): { readonly filters: BlockHandle; readonly index: BlockHandle } | undefined {
  if (footer.readBigUInt64LE(FOOTER_BYTES - 8) !== MAGIC) return undefined;
  try {
    const reader = new LevelByteReader(footer);
    return { filters: readBlockHandle(reader), index: readBlockHandle(reader) };
  } catch {
    return undefined;
  }
}

export function readBlockHandle(reader: LevelByteReader): BlockHandle {
  return { at: reader.varint(), bytes: reader.varint() };
}

/**
 * Reads and verifies blocks, which must be in file order. Nearby blocks are read together and yielded as one array. If
 * they are read into `reusedBuffer`, their bytes are valid only until the next array is requested.
 */
export async function* readBlocks(
  file: FileHandle,
  blocks: readonly TableBlock[],
  reusedBuffer?: Buffer,
): AsyncGenerator<readonly ReadBlock[]> {
  const endOf = ({ at, bytes }: BlockHandle) => at + bytes + TRAILER_BYTES;
  for (let from = 0, to = 1; from < blocks.length; from = to++) {
    const { at } = blocks[from] as TableBlock;
    while (to < blocks.length && endOf(blocks[to] as TableBlock) - at <= READ_CHUNK_BYTES) to++;
    const chunk = await read(file, at, endOf(blocks[to - 1] as TableBlock) - at, reusedBuffer);
    const blocksRead: ReadBlock[] = [];
    for (const block of blocks.slice(from, to)) {
      // One bad sector fails the whole read. In that case, read each block separately to save the others.
      const intactBytes = chunk
        ? verifyBlock(chunk, block.at - at, endOf(block) - at)
        : verifyBlock(await read(file, block.at, endOf(block) - block.at));
      blocksRead.push({ block, intactBytes });
    }
    yield blocksRead;
  }
}

/** Returns the key range of an SSTable. If the first block is corrupt, the range starts before all keys. */
export async function readTableSpan(file: FileHandle, { blocks }: TableIndex): Promise<TableSpan> {
  const last = blocks.at(-1)?.last ?? '';
  for await (const [read] of readBlocks(file, blocks.slice(0, 1)))
    if (read?.intactBytes) return { first: decodeBlockEntries(read.intactBytes)[0]?.key ?? '', last };
  return { first: '', last };
}

/** Decodes a data block. Here and below, a `stored` block has the form of `ReadBlock.intactBytes`. */
export function decodeBlockEntries(stored: Buffer): readonly TableEntry[] {
  return decodeBlockPairs(stored).map(([key, value]) => {
    const at = key.length - KEY_SUFFIX_BYTES;
    const version = key.readUIntLE(at + 1, 6) + key.readUInt8(at + 7) * 2 ** 48;
    return { key: stripKeySuffix(key), version, value: key[at] === 0 ? undefined : value };
  });
}

/** The uncompressed entries of a block, without the restart offsets and their count at its end. */
function uncompressEntries(stored: Buffer): Buffer {
  // The last byte is 0 if the block is not compressed.
  const bytes = stored.subarray(0, -1);
  const block = stored.at(-1) === 0 ? bytes : uncompress(bytes);
  return block.subarray(0, -4 * (1 + block.readUInt32LE(block.length - 4)));
}

/** Decodes the keys and values of a block. Keys are prefix-compressed against the previous key. */
export function decodeBlockPairs(stored: Buffer): readonly (readonly [Buffer, Buffer])[] {
  const reader = new LevelByteReader(uncompressEntries(stored));
  const pairs: (readonly [Buffer, Buffer])[] = [];
  for (let key: Buffer = Buffer.alloc(0); !reader.isAtEnd;) {
    const [shared, unsharedBytes, valueBytes] = [reader.varint(), reader.varint(), reader.varint()];
    key =
      shared === 0
        ? reader.bytes(unsharedBytes)
        : Buffer.concat([key.subarray(0, shared), reader.bytes(unsharedBytes)]);
    pairs.push([key, reader.bytes(valueBytes)]);
  }
  return pairs;
}

/** Returns a block without its checksum, or `undefined` if it is corrupt. The block and its trailer span the offsets `from` to `to`. */
export function verifyBlock(bytes: Buffer | undefined, from = 0, to = bytes?.length ?? 0): Buffer | undefined {
  const stored = bytes?.subarray(from, to - 4);
  return stored && bytes?.readUInt32LE(to - 4) === maskedCrc32c(stored) ? stored : undefined;
}

/** Reads exactly `length` bytes. Returns `undefined` if the file ends earlier, or if the disk cannot read them. */
async function read(file: FileHandle, at: number, length: number, reusedBuffer?: Buffer): Promise<Buffer | undefined> {
  const bytes =
    reusedBuffer && length <= reusedBuffer.length ? reusedBuffer.subarray(0, length) : Buffer.allocUnsafe(length);
  try {
    for (let done = 0; done < length;) {
      const { bytesRead } = await file.read(bytes, done, length - done, at + done);
      if (bytesRead === 0) return undefined;
      done += bytesRead;
    }
    return bytes;
  } catch (error) {
    if (isFileLostError(error)) return undefined;
    throw error;
  }
}

/**
 * Whether a system error means that a file is gone or its bytes are lost. Other errors, such as too many open files, are not corruption.
 */
export function isFileLostError(error: unknown): boolean {
  return ['ENOENT', 'EIO', 'EBADMSG'].includes((error as NodeJS.ErrnoException).code ?? '');
}
