import { createHash } from 'node:crypto';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface ImportCheckpoint {
  readonly place: string;
  readonly written: number;
}

/** A file in the working folder that says how far an import has come, so that the same command goes on from there. */
export class Bookmark {
  readonly name: string;
  readonly #path: string;

  /** `what` names the source and the target. */
  constructor(directory: string, what: readonly string[]) {
    this.name = `meridian-import-${createHash('sha256').update(JSON.stringify(what)).digest('hex').slice(0, 12)}.json`;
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

  /** Returns whether it could. Without the file, an import that stops only has to begin again. */
  write(reached: ImportCheckpoint): boolean {
    try {
      writeFileSync(`${this.#path}.partial`, JSON.stringify(reached), { mode: 0o600 });
      renameSync(`${this.#path}.partial`, this.#path);
      return true;
    } catch {
      return false;
    }
  }

  /** Writes keys into a file beside the bookmark, each as a JSON string on a line. Returns its name, if it could. */
  writeKeyList(keys: readonly string[]): string | undefined {
    const named = (path: string): string => path.replace(/\.json$/, '.keys');
    try {
      writeFileSync(named(this.#path), keys.map((key) => `${JSON.stringify(key)}\n`).join(''), { mode: 0o600 });
      return named(this.name);
    } catch {
      return undefined;
    }
  }

  remove(): void {
    rmSync(this.#path, { force: true });
  }
}
