const PAGE_BYTES = 4_096;
const RECENT_MINUTES = 5;

/**
 * Tracks which pages of a file were read in the last few minutes, and so are probably in the page
 * cache. A wrong prediction only costs time.
 */
export class RecentPages {
  /** The minute of each page's last read, modulo 2^16. */
  readonly #minutes: Uint16Array;

  constructor(fileBytes: number) {
    this.#minutes = new Uint16Array(Math.ceil(fileBytes / PAGE_BYTES));
  }

  add(at: number, length: number, nowMs: number): void {
    const minute = minuteOf(nowMs);
    for (let page = Math.floor(at / PAGE_BYTES); page * PAGE_BYTES < at + length; page++) this.#minutes[page] = minute;
  }

  has(at: number, length: number, nowMs: number): boolean {
    const minute = minuteOf(nowMs);
    for (let page = Math.floor(at / PAGE_BYTES); page * PAGE_BYTES < at + length; page++)
      if (((minute - (this.#minutes[page] as number)) & 0xffff) >= RECENT_MINUTES) return false;
    return true;
  }
}

/** Counting starts at `RECENT_MINUTES`, so that the 0 of a page that was never read does not count as recent. */
function minuteOf(nowMs: number): number {
  return RECENT_MINUTES + Math.floor(nowMs / 60_000);
}
