// A synchronous read is cheapest if its bytes are in the page cache, but blocks the event loop if they are not. This
// file times such reads, and charges their disk waits to a budget. While the budget is spent, the caller first loads
// the bytes on the thread pool, which is called a *fetch*.

/** A read from the page cache takes less than this, plus the time to copy its bytes. Even a fast SSD takes more. */
const CACHED_READ_MS_MAX = 0.05;
const COPIED_BYTES_PER_MS = 1_000_000;
/** The fraction of its time that the event loop may spend waiting for the disk. It is well below the 1% that would show in a p99. */
const WAITING_SHARE = 1 / 500;
/** Unused budget is saved for up to this long, so that a rare short wait does not exhaust the budget. */
const ACCUMULATE_MS_MAX = 1_000;
/**
 * Each read that hits the page cache *earns* `ms` of budget, up to `msMax` in total. A fetch costs the event loop
 * several times `ms`, so if most reads hit the cache, a few disk waits are cheaper than fetching for all of them.
 */
const EARNED = { ms: 0.01, msMax: 25 };
/** Only one fetch in this many is checked for disk access, because querying the disk read counter takes time. */
const FETCHES_PER_SAMPLE = 16;
/** One slow read exhausts the budget for at most this long, because its cause may have been a paused process. */
const SPENT_MS_MAX = 20_000;
/** `length` slow reads, with fewer than `gap` fast reads between them, are a *series*, and count as disk waits. */
const SERIES = { length: 4, gap: 16 };

/**
 * Limits the time that synchronous reads make the event loop wait for the disk. It is a token bucket that fills in two
 * ways: with time (`WAITING_SHARE`), and with reads that hit the page cache (`EARNED`). If the bucket is empty, a disk
 * wait of 1 ms sends the reads of the next 500 ms to the thread pool.
 */
export class WaitBudget {
  /** Queries the *disk read counter*: the operating system's count of this process's reads that reached a disk. */
  readonly #countDeviceReads: () => number;
  /** The counter's value at the last check. */
  #deviceReads: number;
  /** The fast reads since the last slow one. */
  #fastReads = 0;
  /** The slow reads in the current series. */
  #slowReads = 0;
  /** The budget is spent until this time. A time in the past means that budget has been saved since then. */
  #spentUntilMs = Number.NEGATIVE_INFINITY;
  #earnedMs = 0;
  #fetches = 0;
  /** Whether the system's disk read counter has ever registered a wait. If not, the counter cannot show that a fetch was unnecessary. */
  #doesCounterWork = false;

  constructor(countDeviceReads = () => process.resourceUsage().fsRead) {
    this.#countDeviceReads = countDeviceReads;
    this.#deviceReads = countDeviceReads();
  }

  isSpentAt(nowMs: number): boolean {
    return nowMs < this.#spentUntilMs;
  }

  /** Accounts for a synchronous read. */
  recordSyncRead(startedAtMs: number, nowMs: number, bytes: number): void {
    const tookMs = nowMs - startedAtMs;
    if (tookMs < CACHED_READ_MS_MAX + bytes / COPIED_BYTES_PER_MS) {
      this.#earn(1, nowMs);
      if (++this.#fastReads % SERIES.gap > 0) return;
      this.#slowReads = 0;
      // Refresh the baseline of the disk read counter. Compactions increase the counter too, so a rise since an old
      // baseline would prove nothing.
      this.#deviceReads = this.#countDeviceReads();
      return;
    }
    // A read is also slow if the thread was preempted. The system's disk read counter distinguishes the two cases. But
    // some file systems are not counted, so a series of slow reads is attributed to the disk too.
    const deviceReads = this.#countDeviceReads();
    const hasCounterRisen = deviceReads !== this.#deviceReads;
    const wasDisk = ++this.#slowReads >= SERIES.length || hasCounterRisen;
    this.#deviceReads = deviceReads;
    this.#fastReads = 0;
    if (!wasDisk) return;
    this.#doesCounterWork ||= hasCounterRisen;
    const paidMs = Math.min(this.#earnedMs, tookMs);
    this.#earnedMs -= paidMs;
    const fromMs = Math.max(this.#spentUntilMs, nowMs - ACCUMULATE_MS_MAX);
    this.#spentUntilMs = Math.min(fromMs + (tookMs - paidMs) / WAITING_SHARE, nowMs + SPENT_MS_MAX);
  }

  /**
   * Lets the budget recover early once the data is in the page cache again. Call it when a fetch starts, and call the
   * returned function, if any, when the fetch has ended. A sampled fetch that did not touch the disk earns as much as
   * `FETCHES_PER_SAMPLE` cache hits.
   */
  onFetch(): ((nowMs: number) => void) | undefined {
    if (!this.#doesCounterWork || ++this.#fetches % FETCHES_PER_SAMPLE > 0) return undefined;
    const deviceReadsBefore = this.#countDeviceReads();
    return (nowMs) => {
      if (this.#countDeviceReads() === deviceReadsBefore) this.#earn(FETCHES_PER_SAMPLE, nowMs);
    };
  }

  #earn(reads: number, nowMs: number): void {
    if (this.isSpentAt(nowMs)) this.#spentUntilMs -= (reads * EARNED.ms) / WAITING_SHARE;
    else this.#earnedMs = Math.min(this.#earnedMs + reads * EARNED.ms, EARNED.msMax);
  }
}
