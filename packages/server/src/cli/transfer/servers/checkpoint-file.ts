import { createHash } from 'node:crypto';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface ImportCheckpoint {
  /** The source's cursor, from which the import resumes. */
  readonly place: string;
  /** The number of keys written so far. */
  readonly written: number;
}

/**
 * A checkpoint file in the working directory that records an import's progress, so that rerunning the same command
 * resumes from there.
 */
export class CheckpointFile {
  readonly name: string;
  readonly #path: string;

  /** `importIdentity` identifies the source and the target. */
  constructor(directory: string, importIdentity: readonly string[]) {
    this.name = `meridian-import-${createHash('sha256').update(JSON.stringify(importIdentity)).digest('hex').slice(0, 12)}.json`;
    this.#path = join(directory, this.name);
  }

  read(): ImportCheckpoint | undefined {
    try {
      const { place, written } = JSON.parse(readFileSync(this.#path, 'utf8')) as Partial<ImportCheckpoint>;
      return typeof place === 'string' && typeof written === 'number' ? { place, written } : undefined;
    } catch {
      return undefined;
    }
  }

  /** Returns whether the write succeeded. Without the file, an interrupted import merely has to start over. */
  write(checkpoint: ImportCheckpoint): boolean {
    try {
      writeFileSync(`${this.#path}.partial`, JSON.stringify(checkpoint), { mode: 0o600 });
      renameSync(`${this.#path}.partial`, this.#path);
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Writes keys to a file next to the checkpoint file, one JSON string per line, for a list that is too long to print.
   * Returns the file's name, or `undefined` on failure.
   */
  writeKeyList(keys: readonly string[]): string | undefined {
    const keyListPath = (path: string): string => path.replace(/\.json$/, '.keys');
    try {
      writeFileSync(keyListPath(this.#path), keys.map((key) => `${JSON.stringify(key)}\n`).join(''), { mode: 0o600 });
      return keyListPath(this.name);
    } catch {
      return undefined;
    }
  }

  remove(): void {
    rmSync(this.#path, { force: true });
  }
}
