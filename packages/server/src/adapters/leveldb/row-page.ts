import type { RecordKey } from '@meridian/core/base/ids';
import type { PageLimits, RowPage, StoredRow } from '../../ports/store.ts';

/** Gathers the rows of a page until it is full. */
export class RowPageBuilder {
  readonly #limits: PageLimits;
  readonly #rows: StoredRow[] = [];
  #examined = 0;
  #bytes = 0;
  #leftOutUpTo: RecordKey | undefined;

  constructor(limits: PageLimits) {
    this.#limits = limits;
  }

  /** Whether the page has reached its limit of rows or bytes. A page always accepts its first row. */
  get isFull(): boolean {
    const { rowsMax, bytesMax } = this.#limits;
    return this.#examined > 0 && (this.#examined >= rowsMax || this.#bytes >= bytesMax);
  }

  add(row: StoredRow): void {
    this.#examined++;
    this.#leftOutUpTo = undefined;
    this.#rows.push(row);
    this.#bytes += row.key.length + row.record.length;
  }

  /** Counts a row that the scan omits. If it is the last row examined, the next page continues after its key. */
  leaveOut(key: RecordKey): void {
    this.#examined++;
    this.#leftOutUpTo = key;
  }

  build(isComplete: boolean): RowPage {
    return { rows: this.#rows, isComplete, leftOutUpTo: this.#leftOutUpTo };
  }
}
