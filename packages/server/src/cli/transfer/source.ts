import { createReadStream, type Stats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { Readable } from 'node:stream';
import { SettingError } from '../../config/setting-error.ts';
import type { Dependencies } from '../dependencies.ts';

/** The input of an import: a file or stdin. */
export interface ImportSource {
  /** Its name in messages. */
  readonly name: string;
  /** Can be read only once. */
  readonly content: AsyncIterable<Uint8Array>;
  /** Reopens the content to read it again. Absent for a pipe. */
  readonly reopen?: () => AsyncIterable<Uint8Array>;
  readonly bytesRead: () => number;
  /** Can also be called during reading. Without it, an open pipe would keep the process alive. */
  readonly close: () => void;
  /** The size, if it is known. */
  readonly sizeBytes: number | undefined;
  readonly fileStats?: Stats;
}

export async function openImportSource(
  file: string | undefined,
  { workingDirectory: directory, stdin }: Dependencies,
): Promise<ImportSource> {
  if (file === undefined || file === '-') return { name: 'stdin', ...lazyReader(() => stdin), sizeBytes: undefined };
  const path = resolve(directory, file);
  const stats = await stat(path).catch((error: NodeJS.ErrnoException) => {
    throw new SettingError(
      file,
      error.code === 'ENOENT'
        ? 'there is no such file'
        : `cannot be read (${error.code}); check the path and its permissions`,
    );
  });
  if (stats.isDirectory()) throw new SettingError(file, 'expected a file, found a directory');
  const open = () => createReadStream(path, { highWaterMark: 256 * 1024 });
  return {
    name: file,
    ...lazyReader(open),
    ...(stats.isFile() ? { reopen: open } : {}),
    sizeBytes: stats.isFile() ? stats.size : undefined,
    fileStats: stats,
  };
}

/**
 * Opens the stream lazily, at the first read. Otherwise, if the import were rejected before that, an
 * error in opening the file would go unhandled.
 */
function lazyReader(open: () => Readable): Pick<ImportSource, 'content' | 'bytesRead' | 'close'> {
  let stream: Readable | undefined;
  let count = 0;
  async function* content(): AsyncGenerator<Uint8Array, void, void> {
    stream = open();
    for await (const piece of stream as AsyncIterable<Uint8Array | string>) {
      const bytes = typeof piece === 'string' ? Buffer.from(piece) : piece;
      count += bytes.length;
      yield bytes;
    }
  }
  return { content: content(), bytesRead: () => count, close: () => void stream?.destroy() };
}
