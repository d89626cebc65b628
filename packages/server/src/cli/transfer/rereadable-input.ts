// `meridian import` reads its input more than once, so it first copies a pipe to a temporary file.

import { randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import type { TransferProgress } from './progress.ts';
import { type ImportSource, PIECE_BYTES } from './source.ts';

export interface RereadableInput {
  /** Its name in messages. */
  readonly name: string;
  /** Each call starts at the first byte. */
  readonly read: () => AsyncIterable<Uint8Array>;
}

export interface OpenInput extends RereadableInput, AsyncDisposable {
  readonly sizeBytes: number;
}

export async function makeRereadable(source: ImportSource, startProgress: () => TransferProgress): Promise<OpenInput> {
  const { name, read, fileStats } = source;
  if (fileStats?.isFile()) return { name, read, sizeBytes: fileStats.size, [Symbol.asyncDispose]: async () => {} };
  const path = join(tmpdir(), `meridian-import-${randomUUID()}`);
  const copy = await open(path, 'ax+', 0o600).catch(failForTemporarySpace);
  const progress = startProgress();
  let sizeBytes = 0;
  try {
    // Without a name, the copy disappears even if the process is killed.
    await unlink(path);
    for await (const piece of read()) {
      await copy.appendFile(piece).catch(failForTemporarySpace);
      sizeBytes += piece.length;
      progress.update(sizeBytes, sizeBytes);
    }
  } catch (error) {
    await copy.close();
    throw error;
  } finally {
    progress.stop();
  }
  return { name, read: () => readFromStart(copy), sizeBytes, [Symbol.asyncDispose]: () => copy.close() };
}

/** A read stream would close the file when its reader stops early. */
async function* readFromStart(file: FileHandle): AsyncGenerator<Uint8Array, void, void> {
  for (let position = 0; ;) {
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.allocUnsafe(PIECE_BYTES), position });
    if (bytesRead === 0) return;
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

export function failForTemporarySpace(error: unknown): never {
  const { errstr, code } = error as { errstr?: string; code?: string };
  throw new CommandFailure(
    EXIT.failed,
    `The import cannot write its temporary files (${errstr ?? code}). Nothing was imported. Set TMPDIR to a directory with room for the data.`,
  );
}
