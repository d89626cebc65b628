import { collectableFromMs } from '@meridian/core/replication/stored-record';
import { compareDeadRowPositions, type DeadRowPosition, parseDeadRowCursor } from '../../ports/dead-place.ts';
import type { DeadRowCursor, DeadRowPage } from '../../ports/store.ts';
import type { WaitingRowCounts } from './waiting-rows.ts';

/** A page of deleted or expired rows in which no row could be removed, and none can be until `needsRescan` is true. */
export interface WaitingPage {
  /** The scan positions at which the page starts (exclusive) and ends. */
  readonly after: DeadRowCursor | undefined;
  readonly next: DeadRowCursor;
  /** The counts of the page's rows, for the metrics. The rows themselves are not kept. */
  readonly rows: WaitingRowCounts;
  needsRescan(): boolean;
}

/**
 * Lets a garbage collection pass skip the pages in which no row can be removed yet. Without it, a namespace that retains
 * deleted keys for days, or a store that is down, would make each pass read millions of rows needlessly.
 */
export class WaitingPages {
  /** The waiting pages from the previous pass that the current pass has not reached yet, last page first. */
  #pagesAhead: WaitingPage[] = [];
  /** The waiting pages that the current pass has skipped or found so far, in scan order. */
  #pagesPassed: WaitingPage[] = [];

  beginPass(): void {
    this.#pagesAhead = this.#pagesPassed.filter((page) => !page.needsRescan()).reverse();
    this.#pagesPassed = [];
  }

  add(page: WaitingPage): void {
    this.#pagesPassed.push(page);
  }

  /**
   * Skips the waiting pages that start at `from`, and counts their rows in `waiting`. Returns the
   * position from which the pass must continue reading.
   */
  skip(from: DeadRowCursor | undefined, waiting: WaitingRowCounts): DeadRowCursor | undefined {
    let position = from;
    for (let page = this.#pagesAhead.at(-1); page && !isAfter(page.after, position); page = this.#pagesAhead.at(-1)) {
      this.#pagesAhead.pop();
      if (!isAfter(page.next, position)) continue;
      this.#pagesPassed.push(page);
      waiting.addCounts(page.rows);
      position = page.next;
    }
    return position;
  }

  /** Truncates a freshly read page at the start of the next waiting page. */
  trim(page: DeadRowPage): DeadRowPage {
    const end = this.#pagesAhead.at(-1)?.after;
    if (end === undefined || (page.next !== undefined && !isAfter(page.next, end))) return page;
    const last = parseDeadRowCursor(end);
    const isBefore = (row: DeadRowPosition): boolean => compareDeadRowPositions(row, last) <= 0;
    const rows = page.rows.filter(({ record, sequence }) =>
      isBefore({ deadFromMs: collectableFromMs(record) ?? 0, sequence }),
    );
    return { rows, next: end };
  }
}

/** `undefined` stands for the start of the scan. */
function isAfter(position: DeadRowCursor | undefined, other: DeadRowCursor | undefined): boolean {
  if (position === undefined || other === undefined) return position !== undefined;
  return compareDeadRowPositions(parseDeadRowCursor(position), parseDeadRowCursor(other)) > 0;
}
