/** The disk counts as stalled once updates have waited for so many ticks, and none has ended. A healthy sync takes milliseconds. */
const STALLED_TICKS = 5;
/** It has recovered after so many ticks in a row whose commits were quick. One write alone may just have joined a slow sync at its end. */
const QUICK_TICKS = 2;
const QUICK_MS = 750;

/**
 * Measures the commits of this node's store, and notices a disk that stalls while its node still answers pings. For that it counts ticks
 * instead of time, so that a process that was paused does not blame its disk.
 */
export class CommitMonitor {
  /** What a commit took in the last tick that had one. Each counts by its length, as it does for a write that arrives at any moment. */
  commitMs = 0;
  readonly #nowMs: () => number;
  #running = 0;
  /** When an update last ended, or began while none was running. So the time in the queue does not count. */
  #movedAtMs = 0;
  #sumMs = 0;
  #squaresMs = 0;
  #hasWritten = false;
  #ticksWithoutEnd = 0;
  #quickTicksLeft = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  get isStalled(): boolean {
    return this.#quickTicksLeft > 0;
  }

  onBegin(): void {
    if (this.#running++ === 0) this.#movedAtMs = this.#nowMs();
  }

  /** An update without writes ends quickly on any disk, and so proves nothing. */
  onEnd(hasWritten: boolean): void {
    const ms = this.#nowMs() - this.#movedAtMs;
    this.#movedAtMs += ms;
    this.#sumMs += ms;
    this.#squaresMs += ms * ms;
    this.#hasWritten ||= hasWritten;
    this.#running -= 1;
    this.#ticksWithoutEnd = 0;
  }

  /** Forgets a stall that had another cause than slow commits. */
  clearStall(): void {
    this.#ticksWithoutEnd = 0;
    this.#quickTicksLeft = 0;
  }

  /** Returns whether this tick has shown anything about the disk. */
  onTick(): boolean {
    const hasWritten = this.#hasWritten;
    const runningMs = this.#running > 0 ? this.#nowMs() - this.#movedAtMs : 0;
    const meanMs = (this.#squaresMs + runningMs ** 2) / Math.max(1, this.#sumMs + runningMs);
    this.commitMs = hasWritten ? meanMs : Math.max(this.commitMs, runningMs);
    [this.#sumMs, this.#squaresMs, this.#hasWritten] = [0, 0, false];
    if (this.isStalled && hasWritten)
      this.#quickTicksLeft = meanMs <= QUICK_MS ? this.#quickTicksLeft - 1 : QUICK_TICKS;
    if (this.#running > 0 && ++this.#ticksWithoutEnd >= STALLED_TICKS) this.#quickTicksLeft = QUICK_TICKS;
    return hasWritten || this.#running > 0;
  }
}
