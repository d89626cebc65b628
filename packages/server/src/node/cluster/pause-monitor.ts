import type { CancelTimer, Clock } from '../../ports/clock.ts';
import { PING_MS } from '../runtime/limits.ts';
import type { GradeTracker } from './grade.ts';

/** Each tick (ping interval) sets one test timer. Its delay grows by this much per tick, modulo the tick's length. */
const OFFSET_STEP_MS = 191;
/**
 * A late tick counts as one outage per full second. Outages worsen the node's *grade*, the health rating by which its
 * peers route requests. So after a long pause, they keep avoiding the node for a while.
 */
const OUTAGE_MS = 1_000;

/**
 * Grades this node's CPU by how late a test timer fires. Measuring only the regular ticks and pings could miss periodic
 * CPU throttling, because they drift into step with it. So the test timer's offset varies from tick to tick.
 */
export class PauseMonitor {
  readonly #clock: Clock;
  readonly #grading: GradeTracker;
  #offsetMs = 0;
  #lateMs = 0;
  #tickDueMs = Number.POSITIVE_INFINITY;
  #cancelTimer: CancelTimer | undefined;

  constructor(clock: Clock, grading: GradeTracker) {
    this.#clock = clock;
    this.#grading = grading;
  }

  onTick(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#grading.onTick(this.#lateMs, Math.floor(Math.max(0, nowMs - this.#tickDueMs) / OUTAGE_MS));
    this.#tickDueMs = nowMs + PING_MS;
    this.#lateMs = 0;
    this.#offsetMs = (this.#offsetMs + OFFSET_STEP_MS) % PING_MS;
    const dueMs = nowMs + this.#offsetMs;
    this.#cancelTimer = this.#clock.timer(this.#offsetMs, () => {
      this.#lateMs = this.#clock.monotonicMs() - dueMs;
    });
  }

  stop(): void {
    this.#cancelTimer?.();
  }
}
