// Detects and reports corrupt store files: error types, SSTable verification, and the corruption report.

import { type FileHandle, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { StoreOpenError } from '../../../ports/store.ts';
import { syncDirectories } from '../directory/store-directory.ts';
import { READ_CHUNK_BYTES, readBlocks, readIndex, type TableSpan } from '../sstable/table-file.ts';

export interface CorruptFile {
  /** The file name, without its directory. */
  readonly name: string;
  /** The key range of each corrupt block. Set only for an SSTable whose index is intact. */
  readonly blocks?: readonly TableSpan[];
}

/** The store cannot be opened, because files are corrupt or missing. `salvage.ts` can recover the remaining data. */
export class CorruptStoreError extends StoreOpenError {
  readonly files: readonly CorruptFile[];

  constructor(files: readonly CorruptFile[], message: string, cause?: unknown) {
    super('UNREADABLE', message, cause);
    this.files = files;
  }
}

/** A read encountered corruption. The error has the same code as LevelDB's own corruption errors. */
export class CorruptReadError extends Error {
  override readonly name = 'CorruptReadError';
  readonly code = 'LEVEL_CORRUPTION';
  /** The name of the corrupt table, if known. */
  readonly file: string | undefined;

  constructor(file?: string) {
    super(`files of the store are damaged: ${file ?? 'a row is missing, or does not match its checksum'}`);
    this.file = file;
  }
}

/** Whether a read encountered corruption, or LevelDB reported corruption. */
export function isCorruption(error: unknown): boolean {
  return (error as { readonly code?: unknown } | undefined)?.code === 'LEVEL_CORRUPTION';
}

/**
 * The read buffer of the last `findTableCorruption` call, kept for the next call. V8 counts the bytes of buffers, so a
 * new buffer for each table would cause major garbage collections more often.
 */
let spareBuffer: Buffer | undefined;

/**
 * Verifies all checksums of an SSTable. Returns a description of the corruption, or `undefined` if the table is intact.
 * `afterRead` is awaited after each read with the number of bytes, so that the caller can limit the rate.
 */
export async function findTableCorruption(
  name: string,
  file: FileHandle,
  fileBytes: number,
  afterRead?: (bytes: number) => Promise<void>,
): Promise<CorruptFile | undefined> {
  const index = await readIndex(file, fileBytes);
  if (!index) return { name };
  const blocks: TableSpan[] = [];
  const readBuffer = spareBuffer ?? Buffer.allocUnsafeSlow(READ_CHUNK_BYTES);
  spareBuffer = undefined;
  for await (const read of readBlocks(file, index.blocks, readBuffer)) {
    // `intactBytes` holds the block's bytes, and is `undefined` if the block is corrupt.
    for (const { block, intactBytes } of read) if (!intactBytes) blocks.push({ first: block.first, last: block.last });
    if (blocks.length === 0) await afterRead?.(read.reduce((sum, { block }) => sum + block.bytes, 0));
  }
  spareBuffer = readBuffer;
  return blocks.length === 0 && index.isFilterIntact ? undefined : { name, blocks };
}

/**
 * The file in which a running store reports the corruption that it has found. The next startup needs
 * it, because LevelDB may have compacted and deleted the corrupt files.
 */
const REPORT_FILE = 'damage.json';

/** Writes the corruption report atomically. The report is durable when this resolves. */
export async function writeCorruptionReport(directory: string, files: readonly CorruptFile[]): Promise<void> {
  const report = join(directory, REPORT_FILE);
  await writeFile(`${report}.new`, JSON.stringify(files), { flush: true, mode: 0o600 });
  await rename(`${report}.new`, report);
  await syncDirectories(directory, report);
}

/** Deletes a report that turned out to be a false alarm. The deletion is durable when this resolves. */
export async function removeCorruptionReport(directory: string): Promise<void> {
  await rm(join(directory, REPORT_FILE));
  await syncDirectories(directory, join(directory, REPORT_FILE));
}

/**
 * Returns the corrupt files that an earlier run reported, or `undefined` if there is no report. An
 * unreadable report is itself returned as a corrupt file.
 */
export async function readCorruptionReport(directory: string): Promise<readonly CorruptFile[] | undefined> {
  try {
    return JSON.parse(await readFile(join(directory, REPORT_FILE), 'utf8')) as CorruptFile[];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    return [{ name: REPORT_FILE }];
  }
}
