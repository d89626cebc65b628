import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { isDeepStrictEqual } from 'node:util';

const ATTEMPTS_MAX = 100;

/**
 * The contents of all files in a directory and in those below it, by their relative paths. A running node renames and
 * compacts files. Skipping one that has vanished would miss its content, so the whole directory is then read again.
 */
export function filesBelow(directory: string): ReadonlyMap<string, Buffer> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    try {
      const paths = pathsBelow(directory);
      const files = new Map(paths.map((path) => [path, readFileSync(join(directory, path))]));
      // A listing also misses a file that moves to a directory that it has already passed.
      if (isDeepStrictEqual(pathsBelow(directory), paths)) return files;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || !existsSync(directory)) throw error;
    }
  }
  throw new Error(`the files in ${directory} changed during each of ${ATTEMPTS_MAX} attempts to read them`);
}

/** The relative paths of the files below a directory that contain this text. */
export function filesWith(text: string, directory: string): readonly string[] {
  return [...filesBelow(directory)].filter(([, bytes]) => bytes.includes(text)).map(([path]) => path);
}

function pathsBelow(directory: string): readonly string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(directory, join(parentPath, name)))
    .sort();
}
