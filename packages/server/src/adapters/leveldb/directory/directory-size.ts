import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { TableSizes } from '../corruption/table-monitor.ts';
import { tableFileName } from '../sstable/table-file.ts';

/**
 * A store with more SSTables than this uses the table sizes that LevelDB reports, and measures its other files only
 * every `MEASURE_EVERY_MS`. A health check then costs the same at any size.
 */
const FEW_TABLES = 100;
const MEASURE_EVERY_MS = 10_000;

/** Measures the total size of a store's files. */
export class DirectorySize {
  readonly #directory: string;
  #otherFiles: { readonly bytes: Promise<number>; readonly atMs: number } | undefined;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async bytes(tables: TableSizes): Promise<number> {
    if (tables.size <= FEW_TABLES) return bytesIn(this.#directory, new Set());
    const atMs = performance.now();
    if (!this.#otherFiles || atMs - this.#otherFiles.atMs > MEASURE_EVERY_MS)
      this.#otherFiles = { bytes: bytesIn(this.#directory, new Set([...tables.keys()].map(tableFileName))), atMs };
    let sum = await this.#otherFiles.bytes;
    for (const bytes of tables.values()) sum += bytes;
    return sum;
  }
}

/** The total size of the files in a directory and its subdirectories, except the files named in `excludedNames`. */
async function bytesIn(directory: string, excludedNames: ReadonlySet<string>): Promise<number> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile() && !excludedNames.has(entry.name));
  // A compaction may delete a file after it was listed. Such a file counts as 0 bytes.
  const sizes = await Promise.all(
    files.map(({ parentPath, name }) =>
      stat(join(parentPath, name)).then(
        ({ size }) => size,
        () => 0,
      ),
    ),
  );
  return sizes.reduce((sum, size) => sum + size, 0);
}
