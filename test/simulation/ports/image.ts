import { NO_SEQUENCE, type RecordKey, type Sequence } from '@meridian/core/base/ids';
import type { CommitChanges } from '@meridian/server/adapters/commit-batch';
import type { PageLimits, RowPage, StoredRow } from '@meridian/server/ports/store';

/** Rows by key and by sequence. A Map keeps the order of insertion, so `index` is ordered by sequence. */
export class Image {
  readonly rows = new Map<RecordKey, StoredRow>();
  readonly index = new Map<Sequence, StoredRow>();
  sequence: Sequence = NO_SEQUENCE;
  /** In a database, the copy of the marker that is kept among the records. */
  marker: string | null = null;

  apply({ after, rows, removed }: CommitChanges): void {
    this.sequence = after.sequence;
    for (const { key, replaced } of removed) {
      this.rows.delete(key);
      if (replaced) this.index.delete(replaced.sequence);
    }
    for (const { key, sequence, record, replaced } of rows) {
      if (replaced) this.index.delete(replaced.sequence);
      // Without `replaced`, which would keep all earlier rows of the key in memory.
      const row = { key, sequence, record };
      this.rows.set(key, row);
      this.index.set(sequence, row);
    }
  }

  loseRows(isLost: (key: RecordKey) => boolean): void {
    for (const { key, sequence } of [...this.rows.values()].filter((row) => isLost(row.key))) {
      this.rows.delete(key);
      this.index.delete(sequence);
    }
  }

  copy(): Image {
    const copied = new Image();
    copied.sequence = this.sequence;
    copied.marker = this.marker;
    for (const [key, row] of this.rows) copied.rows.set(key, row);
    for (const [sequence, row] of this.index) copied.index.set(sequence, row);
    return copied;
  }
}

/** The first rows, within limits. */
export function page(source: readonly StoredRow[], { rowsMax, bytesMax }: PageLimits): RowPage {
  let bytes = 0;
  let end = 0;
  for (const { key, record } of source) {
    if (end > 0 && (end >= rowsMax || bytes >= bytesMax)) break;
    bytes += key.length + record.length;
    end++;
  }
  return { rows: source.slice(0, end), isComplete: end === source.length };
}
