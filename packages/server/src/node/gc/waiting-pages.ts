import { deadFromMs } from '@meridian/core/replication/stored-record';
import { compareDeadOrder, type DeadOrder, parseDeadPlace } from '../../ports/dead-place.ts';
import type { DeadPage, DeadPlace } from '../../ports/store.ts';
import type { WaitingRows } from './waiting-rows.ts';

/** A page of deleted or expired rows in which no row could be removed, and none can be until `mayBeDue` is true. */
export interface WaitingPage {
  /** The scan positions at which the page starts (exclusive) and ends. */
  readonly after: DeadPlace | undefined;
  readonly next: DeadPlace;
  /** The counts of the page's rows, for the metrics. The rows themselves are not kept. */
  readonly rows: WaitingRows;
  mayBeDue(): boolean;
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
    this.#pagesAhead = this.#pagesPassed.filter((page) => !page.mayBeDue()).reverse();
    this.#pagesPassed = [];
  }

  add(page: WaitingPage): void {
    this.#pagesPassed.push(page);
  }

  /**
   * Skips the waiting pages that start at `from`, and counts their rows in `waiting`. Returns the
   * position from which the pass must continue reading.
   */
  skip(from: DeadPlace | undefined, waiting: WaitingRows): DeadPlace | undefined {
    let position = from;
    for (let page = this.#pagesAhead.at(-1); page && !isAfter(page.after, position); page = this.#pagesAhead.at(-1)) {
      this.#pagesAhead.pop();
      if (!isAfter(page.next, position)) continue;
      this.#pagesPassed.push(page);
      waiting.join(page.rows);
      position = page.next;
    }
    return position;
  }

  /** Truncates a freshly read page at the start of the next waiting page. */
  trim(page: DeadPage): DeadPage {
    const end = this.#pagesAhead.at(-1)?.after;
    if (end === undefined || (page.next !== undefined && !isAfter(page.next, end))) return page;
    const last = parseDeadPlace(end);
    const isBefore = (row: DeadOrder): boolean => compareDeadOrder(row, last) <= 0;
    const rows = page.rows.filter(({ record, sequence }) =>
      isBefore({ deadFromMs: deadFromMs(record) ?? 0, sequence }),
    );
    return { rows, next: end };
  }
}

/** `undefined` stands for the start of the scan. */
function isAfter(position: DeadPlace | undefined, other: DeadPlace | undefined): boolean {
  if (position === undefined || other === undefined) return position !== undefined;
  return compareDeadOrder(parseDeadPlace(position), parseDeadPlace(other)) > 0;
}
