import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

/** The contents of all files in a directory, and in those below it. */
export async function filesBelow(directory: string): Promise<readonly Buffer[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  return Promise.all(files.map(({ parentPath, name }) => readFile(join(parentPath, name))));
}
