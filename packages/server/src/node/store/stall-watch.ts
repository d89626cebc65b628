/** The disk counts as stalled once updates have waited for so many ticks, and none has ended. A healthy sync takes milliseconds. */
const STALLED_TICKS = 5;
/** It has recovered once so many test writes in a row were quick. One alone may just have joined a slow sync at its end. */
const QUICK_WRITES = 2;
/** A test write is quick if it spans no more ticks than this. */
const QUICK_TICKS = 1;

/**
 * Notices a disk that takes seconds for each sync, while its node still answers pings. It counts ticks instead of time, so that a process
 * that was paused does not blame its disk.
 */
export class StallWatch {
  #running = 0;
  #ticks = 0;
  #ticksWithoutEnd = 0;
  #quickWritesLeft = 0;

  get isStalled(): boolean {
    return this.#quickWritesLeft > 0;
  }

  onBegin(): void {
    this.#running += 1;
  }

  onEnd(): void {
    this.#running -= 1;
    this.#ticksWithoutEnd = 0;
  }

  onTick(): void {
    this.#ticks += 1;
    if (this.#running > 0 && ++this.#ticksWithoutEnd >= STALLED_TICKS) this.#quickWritesLeft = QUICK_WRITES;
  }

  /** Only test writes end a stall, because an update without writes ends quickly on any disk. */
  async timeTestWrite(write: Promise<void>): Promise<void> {
    const before = this.#ticks;
    await write;
    if (this.isStalled)
      this.#quickWritesLeft = this.#ticks - before <= QUICK_TICKS ? this.#quickWritesLeft - 1 : QUICK_WRITES;
  }
}
