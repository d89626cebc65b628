// Keeps the rows of `meridian import` on disk until all are read, so that a repeated key is found before any write.

import { DatabaseSync, type StatementSync } from 'node:sqlite';
import { failForTemporarySpace } from './rereadable-input.ts';
import type { InputPosition, ReadRow } from './row.ts';

/** The memory for SQLite's pages. It holds the index of about a million keys. */
const CACHE_KIB = 32 * 1024;

export class StagedRows implements Disposable {
  /** With an empty name, SQLite uses a private temporary file, which disappears even if the process is killed. */
  readonly #database = new DatabaseSync('');
  readonly #insert: StatementSync;
  /** How many rows `rows` has yielded. */
  takenCount = 0;

  /** With `lastWins`, a row replaces an earlier one with its key. */
  constructor(lastWins: boolean) {
    this.#database.exec(`pragma journal_mode = off; pragma cache_size = -${CACHE_KIB};
      create table rows (key text unique, row text not null); begin`);
    this.#insert = this.#database.prepare(`insert or ${lastWins ? 'replace' : 'ignore'} into rows values (?, ?)`);
  }

  /** Adds the row, or returns the position of the earlier row that has its key. */
  add(row: ReadRow): InputPosition | undefined {
    // As JSON, keys that differ only in unpaired surrogates stay distinct.
    const key = 'problem' in row ? null : JSON.stringify(row.key);
    try {
      if (this.#insert.run(key, JSON.stringify(row)).changes > 0) return undefined;
    } catch (error) {
      failForTemporarySpace(error);
    }
    return JSON.parse(this.#database.prepare('select row from rows where key = ?').get(key)?.row as string) as ReadRow;
  }

  count(): number {
    return this.#database.prepare('select count(*) as count from rows').get()?.count as number;
  }

  /** All rows, in the order of the input. */
  async *rows(): AsyncGenerator<ReadRow, void, void> {
    for (const { row } of this.#database.prepare('select row from rows order by rowid').iterate()) {
      this.takenCount++;
      yield JSON.parse(row as string) as ReadRow;
    }
  }

  [Symbol.dispose](): void {
    this.#database.close();
  }
}
