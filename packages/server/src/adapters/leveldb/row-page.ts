import type { RecordKey } from '@meridian/core/base/ids';
import type { PageLimits, RowPage, StoredRow } from '../../ports/store.ts';

/** Gathers the rows of a page until it is full. */
export class RowPageBuilder {
  readonly #limits: PageLimits;
  readonly #rows: StoredRow[] = [];
  #lookedAt = 0;
  #bytes = 0;
  #leftOutUpTo: RecordKey | undefined;

  constructor(limits: PageLimits) {
    this.#limits = limits;
  }

  /** Whether the page has reached its limit of rows or bytes. A page always accepts its first row. */
  get isFull(): boolean {
    const { rowsMax, bytesMax } = this.#limits;
    return this.#lookedAt > 0 && (this.#lookedAt >= rowsMax || this.#bytes >= bytesMax);
  }

  add(row: StoredRow): void {
    this.#lookedAt++;
    this.#leftOutUpTo = undefined;
    this.#rows.push(row);
    this.#bytes += row.key.length + row.record.length;
  }

  leaveOut(key: RecordKey): void {
    this.#lookedAt++;
    this.#leftOutUpTo = key;
  }

  end(isComplete: boolean): RowPage {
    return { rows: this.#rows, isComplete, leftOutUpTo: this.#leftOutUpTo };
  }
}
