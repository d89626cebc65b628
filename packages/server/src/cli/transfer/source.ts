import { createReadStream, type Stats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { SettingError } from '../../config/setting-error.ts';
import type { Dependencies } from '../dependencies.ts';

/** The input of an import: a file or stdin. */
export interface ImportSource {
  /** Its name in messages. */
  readonly name: string;
  /** Opens the content. Only a regular file can be read more than once. */
  readonly read: () => AsyncIterable<Uint8Array>;
  readonly fileStats?: Stats;
}

export const PIECE_BYTES = 256 * 1024;

export async function openImportSource(
  file: string | undefined,
  { workingDirectory: directory, stdin }: Dependencies,
): Promise<ImportSource> {
  if (file === undefined || file === '-') return { name: 'stdin', read: () => stdin };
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
  return { name: file, read: () => createReadStream(path, { highWaterMark: PIECE_BYTES }), fileStats: stats };
}
