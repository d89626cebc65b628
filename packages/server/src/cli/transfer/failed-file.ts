// Opens the file in which `meridian import` saves the rows that it could not write.

import { statSync, type WriteStream } from 'node:fs';
import { basename, resolve } from 'node:path';
import { SettingError } from '../../config/setting-error.ts';
import type { Dependencies } from '../dependencies.ts';
import { openForWriting } from './open-for-writing.ts';
import type { ImportSource } from './source.ts';

/** A file for rows that could not be written. `import` accepts it as input. */
export interface FailedRowsFile {
  readonly name: string;
  readonly stream: WriteStream;
}

/** How many names are tried (`x.failed`, `x.failed-2`, ...), because the files of earlier imports are kept. */
const FILES_MAX = 100;

/**
 * Opens the file specified by `--errors`.
 * @throws SettingError if it is a file being imported, which opening for writing would truncate
 */
export async function openFailedRowsFile(
  name: string,
  sources: readonly ImportSource[],
  { workingDirectory: directory }: Dependencies,
): Promise<FailedRowsFile> {
  const path = resolve(directory, name);
  const existingFile = statSync(path, { throwIfNoEntry: false });
  const isSameFile = ({ fileStats }: ImportSource) =>
    fileStats?.isFile() && existingFile?.ino === fileStats.ino && existingFile.dev === fileStats.dev;
  if (sources.some(isSameFile)) throw new SettingError('--errors', 'expected a file other than the one being imported');
  return { name, stream: await openForWriting(path, name) };
}

/** Creates a file in the working directory, named after the source. Returns `undefined` if that is impossible. */
export async function createFailedRowsFile(
  source: ImportSource,
  { workingDirectory: directory }: Dependencies,
): Promise<FailedRowsFile | undefined> {
  const name = `${basename(source.name)}.failed`;
  for (let number = 1; number <= FILES_MAX; number++) {
    const numberedName = number === 1 ? name : `${name}-${number}`;
    const path = resolve(directory, numberedName);
    if (statSync(path, { throwIfNoEntry: false })) continue;
    try {
      return { name: numberedName, stream: await openForWriting(path, numberedName, 'wx') };
    } catch {
      return undefined;
    }
  }
  return undefined;
}
