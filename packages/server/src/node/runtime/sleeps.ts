import type { Clock } from '../../ports/clock.ts';

/** A smaller step is not noticed. Even if the machine slept for this long between all ticks, a lease would end here before its grantor's. */
const JUMP_MS_MAX = 80;
/** The oldest sleeps are counted as part of later ones, which can only make a moment seem older. */
const SLEEPS_KEPT = 16;

interface Sleep {
  /** When it was noticed, by the monotonic clock. */
  readonly atMs: number;
  /** The length of all earlier sleeps together. */
  readonly earlierMs: number;
}

/**
 * The one place where a node notices that its machine has slept. The monotonic clock stands still meanwhile, so the wall clock jumps ahead
 * of it. Each question looks at the clocks first, because after a sleep requests come before any timer.
 *
 * The wall clock may only have been set, and the node cannot tell. So ask here how old something may be *at most*, such as a peer's report.
 * To wait for *at least* some time, as for a promise of this node to end, use the monotonic clock alone.
 */
export class Sleeps {
  readonly #clock: Clock;
  readonly #listeners: ((ms: number) => void)[] = [];
  #sleeps: readonly Sleep[] = [];
  #sleptMs = 0;
  #wallAheadMs: number;
  #jumpedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#wallAheadMs = clock.wallMs() - clock.monotonicMs();
  }

  /** Calls `onWake` with the length of each sleep, as soon as it is noticed. */
  listen(onWake: (ms: number) => void): void {
    this.#listeners.push(onWake);
  }

  /** Notices a sleep that has just ended. `nowMs` is the monotonic time, here and below. */
  detectSleep(nowMs = this.#clock.monotonicMs()): void {
    // The process may have been held up since `nowMs`, so a second reading decides.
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

  /** For how long the machine may have slept since a time of the monotonic clock. */
  sleptSinceMs(sinceMs: number, nowMs: number): number {
    this.detectSleep(nowMs);
    let sleptMs = 0;
    for (let at = this.#sleeps.length - 1; at >= 0 && (this.#sleeps[at] as Sleep).atMs >= sinceMs; at--)
      sleptMs = this.#sleptMs - (this.#sleeps[at] as Sleep).earlierMs;
    return sleptMs;
  }

  /** The monotonic time plus all sleeps. Use it for times that are computed from the durations that other nodes report. */
  uptimeMs(nowMs = this.#clock.monotonicMs()): number {
    this.detectSleep(nowMs);
    return nowMs + this.#sleptMs;
  }

  /** When the wall clock last jumped, by the monotonic clock. A jump back counts too, because it can hide a sleep. */
  jumpedAtMs(nowMs: number): number {
    this.detectSleep(nowMs);
    return this.#jumpedAtMs;
  }
}
