import type { Clock } from '../../ports/clock.ts';

/**
 * Jumps of the wall clock up to this size are ignored. That is safe for read leases: even if the machine slept this
 * long between every two ticks, a lease would expire at this node before it expires at the node that granted it.
 */
const JUMP_MS_MAX = 80;
/** How many sleeps are kept. Older sleeps are merged into later ones, which can only overestimate an age. */
const SLEEPS_KEPT = 16;

interface Sleep {
  /** When the sleep was detected, by the monotonic clock. */
  readonly atMs: number;
  /** The total duration of all earlier sleeps. */
  readonly earlierMs: number;
}

/**
 * The only place where a node detects that its machine has slept (was suspended). The monotonic clock stops during a
 * sleep, so the wall clock jumps ahead of it. Every query compares the clocks first, because after a sleep requests run
 * before any timer.
 *
 * A wall clock that is set forward looks like a sleep too. So use this class for an *upper bound* on an age, such as
 * that of a peer's report. To wait for *at least* some time, for example until a lease that this node granted expires,
 * use only the monotonic clock.
 */
export class Sleeps {
  readonly #clock: Clock;
  readonly #listeners: ((ms: number) => void)[] = [];
  #sleeps: readonly Sleep[] = [];
  #sleptMs = 0;
  /** The wall-clock time minus the monotonic time, at the last comparison. */
  #wallAheadMs: number;
  #jumpedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#wallAheadMs = clock.wallMs() - clock.monotonicMs();
  }

  /** Calls `onWake` with the duration of each sleep, as soon as the sleep is detected. */
  listen(onWake: (ms: number) => void): void {
    this.#listeners.push(onWake);
  }

  /** Detects a sleep that has just ended. `nowMs` is the monotonic time, here and below. */
  detectSleep(nowMs = this.#clock.monotonicMs()): void {
    // The process may have stalled since `nowMs`, so `onTick` reads both clocks again to confirm the jump.
    if (Math.abs(this.#clock.wallMs() - nowMs - this.#wallAheadMs) > JUMP_MS_MAX) this.onTick();
  }

  /** Compares the clocks regularly, so that a slow drift does not add up to a jump. */
  onTick(): void {
    const wallMs = this.#clock.wallMs();
    const atMs = this.#clock.monotonicMs();
    const jumpMs = wallMs - atMs - this.#wallAheadMs;
    this.#wallAheadMs = wallMs - atMs;
    if (Math.abs(jumpMs) > JUMP_MS_MAX) this.#jumpedAtMs = atMs;
    if (jumpMs <= JUMP_MS_MAX) return;
    this.#sleeps = [...this.#sleeps, { atMs, earlierMs: this.#sleptMs }]
      .slice(-SLEEPS_KEPT)
      .map((sleep, at) => (at === 0 ? { ...sleep, earlierMs: 0 } : sleep));
    this.#sleptMs += jumpMs;
    for (const onWake of this.#listeners) onWake(jumpMs);
  }

  /** How long the machine may have slept since `sinceMs`, a monotonic time. */
  sleptSinceMs(sinceMs: number, nowMs: number): number {
    this.detectSleep(nowMs);
    let sleptMs = 0;
    for (let at = this.#sleeps.length - 1; at >= 0 && (this.#sleeps[at] as Sleep).atMs >= sinceMs; at--)
      sleptMs = this.#sleptMs - (this.#sleeps[at] as Sleep).earlierMs;
    return sleptMs;
  }

  /**
   * The monotonic time plus all sleeps: a clock that keeps running while the machine sleeps. Use it together with
   * durations that other nodes report, because their clocks did not stop.
   */
  uptimeMs(nowMs = this.#clock.monotonicMs()): number {
    this.detectSleep(nowMs);
    return nowMs + this.#sleptMs;
  }

  /** When the wall clock last jumped, by the monotonic clock. A backward jump counts too, because it can hide a sleep. */
  jumpedAtMs(nowMs: number): number {
    this.detectSleep(nowMs);
    return this.#jumpedAtMs;
  }
}
