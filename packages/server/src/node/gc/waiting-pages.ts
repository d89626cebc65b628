import { deadFromMs } from '@meridian/core/replication/stored-record';
import { compareDeadOrder, type DeadOrder, parseDeadPlace } from '../../ports/dead-place.ts';
import type { DeadPage, DeadPlace } from '../../ports/store.ts';
import type { WaitingRows } from './waiting-rows.ts';

/** A page of `Store.deadRows` of which no row could be removed, and none can be before `mayBeDue` says so. */
export interface WaitingPage {
  readonly after: DeadPlace | undefined;
  readonly next: DeadPlace;
  readonly rows: WaitingRows;
  mayBeDue(): boolean;
}

/**
 * Lets a pass of garbage collection skip the pages whose rows all still wait. Without it, a namespace that keeps its deleted keys for days,
 * or a store that is down, would have each pass read millions of rows for nothing.
 */
export class WaitingPages {
  /** What the previous pass has left and this one has not reached, the last page first. */
  #ahead: WaitingPage[] = [];
  #passed: WaitingPage[] = [];

  beginPass(): void {
    this.#ahead = this.#passed.filter((page) => !page.mayBeDue()).reverse();
    this.#passed = [];
  }

  add(page: WaitingPage): void {
    this.#passed.push(page);
  }

  /** Skips the waiting pages that begin at `from`, and counts their rows in `waiting`. Returns where the pass has to read on. */
  skip(from: DeadPlace | undefined, waiting: WaitingRows): DeadPlace | undefined {
    let place = from;
    for (let page = this.#ahead.at(-1); page && !isAfter(page.after, place); page = this.#ahead.at(-1)) {
      this.#ahead.pop();
      if (!isAfter(page.next, place)) continue;
      this.#passed.push(page);
      waiting.join(page.rows);
      place = page.next;
    }
    return place;
  }

  /** Ends a page that was just read where the next waiting page begins. */
  trim(page: DeadPage): DeadPage {
    const end = this.#ahead.at(-1)?.after;
    if (end === undefined || (page.next !== undefined && !isAfter(page.next, end))) return page;
    const last = parseDeadPlace(end);
    const isBefore = (row: DeadOrder): boolean => compareDeadOrder(row, last) <= 0;
    const rows = page.rows.filter(({ record, sequence }) =>
      isBefore({ deadFromMs: deadFromMs(record) ?? 0, sequence }),
    );
    return { rows, next: end };
  }
}

/** `undefined` is the beginning. */
function isAfter(place: DeadPlace | undefined, other: DeadPlace | undefined): boolean {
  if (place === undefined || other === undefined) return place !== undefined;
  return compareDeadOrder(parseDeadPlace(place), parseDeadPlace(other)) > 0;
}
