/**
 * The disk counts as stalled once updates have been pending for this many ticks (of 500 ms) and none has finished. A
 * healthy sync takes milliseconds.
 */
const STALLED_TICKS = 5;
/**
 * The disk has recovered after this many consecutive ticks with fast commits. A single fast write may
 * just have joined the end of a slow sync.
 */
const RECOVERY_TICKS = 2;
const FAST_COMMIT_MS_MAX = 750;

/**
 * Measures the commit latency of this node's store, and detects a disk that stalls while its node still responds to
 * pings. Stall detection counts ticks instead of time, so that a pause of the process is not mistaken for a stall.
 */
export class CommitMonitor {
  /**
   * The commit latency in the last tick that had a commit. Commits are weighted by their duration, which
   * matches the latency of a write that arrives at a random moment.
   */
  commitMs = 0;
  readonly #nowMs: () => number;
  #pendingUpdates = 0;
  /** When an update last finished, or started while none was running. Time spent queueing therefore does not count. */
  #lastProgressAtMs = 0;
  /** The sum of this tick's commit durations, and the sum of their squares. They yield the weighted mean. */
  #sumMs = 0;
  #squaresMs = 0;
  #hasWritten = false;
  #ticksWithoutProgress = 0;
  /** How many more ticks with fast commits end the current stall. 0 if the disk is not stalled. */
  #recoveryTicksLeft = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  get isStalled(): boolean {
    return this.#recoveryTicksLeft > 0;
  }

  onUpdateStarted(): void {
    if (this.#pendingUpdates++ === 0) this.#lastProgressAtMs = this.#nowMs();
  }

  /** Records the end of an update. One without writes is fast on any disk, so it does not count towards a recovery. */
  onUpdateFinished(hasWritten: boolean): void {
    const ms = this.#nowMs() - this.#lastProgressAtMs;
    this.#lastProgressAtMs += ms;
    this.#sumMs += ms;
    this.#squaresMs += ms * ms;
    this.#hasWritten ||= hasWritten;
    this.#pendingUpdates -= 1;
    this.#ticksWithoutProgress = 0;
  }

  /** Ends a stall at once. Used when the cause was an unreachable database, and not slow commits. */
  clearStall(): void {
    this.#ticksWithoutProgress = 0;
    this.#recoveryTicksLeft = 0;
  }

  /** Returns whether this tick produced a measurement of the disk. */
  onTick(): boolean {
    const hasWritten = this.#hasWritten;
    const runningMs = this.#pendingUpdates > 0 ? this.#nowMs() - this.#lastProgressAtMs : 0;
    const meanMs = (this.#squaresMs + runningMs ** 2) / Math.max(1, this.#sumMs + runningMs);
    this.commitMs = hasWritten ? meanMs : Math.max(this.commitMs, runningMs);
    [this.#sumMs, this.#squaresMs, this.#hasWritten] = [0, 0, false];
    if (this.isStalled && hasWritten)
      this.#recoveryTicksLeft = meanMs <= FAST_COMMIT_MS_MAX ? this.#recoveryTicksLeft - 1 : RECOVERY_TICKS;
    if (this.#pendingUpdates > 0 && ++this.#ticksWithoutProgress >= STALLED_TICKS)
      this.#recoveryTicksLeft = RECOVERY_TICKS;
    return hasWritten || this.#pendingUpdates > 0;
  }
}
