// Grades: the health ratings by which nodes route work around slow disks, links and peers.

/** How well a component (a node, its disk or a link) performs. A higher grade is worse. */
export type Grade = typeof WELL | typeof SLOW | typeof VERY_SLOW | typeof UNAVAILABLE;

export const WELL = 0;
/** The component's work is routed to others wherever that affects only speed. */
export const SLOW = 1;
/** The component is the last choice, even after a replica in another region, which may lack the latest writes. */
export const VERY_SLOW = 2;
/** The component is down, has missed a ping, or reports that it is not serving. */
export const UNAVAILABLE = 3;

/** A component that adds this much latency is slower than a trip to another continent. */
const VERY_SLOW_MS = 300;
/**
 * A *strike* is a tick (one ping interval) in which a component was slow. A component is downgraded once it has
 * `STRIKES` strikes within `WINDOW_TICKS` ticks. While it is downgraded, `STRIKES - 1` are enough to prolong that.
 */
const STRIKES = 4;
const WINDOW_TICKS = 24;
/** An outage counts as this many strikes. So a single outage does not downgrade a component, but a second one does. */
const OUTAGE_STRIKES = 2;
/** The minimum time without a strike after which a component is trusted again. */
const STABLE_TICKS = 5;
/** A problem is reported to operators once it has lasted this long after being detected. */
const LASTING_TICKS = 10;

export function worseGrade(one: Grade, other: Grade): Grade {
  return one > other ? one : other;
}

/** Reads a grade that a peer has sent. Anything worse than `VERY_SLOW` is read as `VERY_SLOW`. */
export function parseReportedGrade(reportedGrade: number): Grade {
  return Math.min(reportedGrade, VERY_SLOW) as Grade;
}

/**
 * Grades one component by its performance in the last few seconds. Time is measured in ticks, which do
 * not advance while this process is paused.
 */
export class GradeTracker {
  readonly #slowMs: number;
  readonly #slow = new StrikeCounter();
  readonly #verySlow = new StrikeCounter();
  #tick = 0;

  /** A delay of `slowMs` or more is a strike. */
  constructor(slowMs: number) {
    this.#slowMs = slowMs;
  }

  get grade(): Grade {
    if (this.#tick < this.#verySlow.untilTick) return VERY_SLOW;
    return this.#tick < this.#slow.untilTick ? SLOW : WELL;
  }

  get hasLastingProblem(): boolean {
    return this.grade !== WELL && this.#slow.lastedTicks >= LASTING_TICKS;
  }

  /** `delayMs` is the component's excess latency since the last tick. Two `outages` downgrade it immediately. */
  onTick(delayMs: number, outages = 0): void {
    this.#tick += 1;
    // Without an outage, a slow tick is one strike.
    const strikes = Math.min(outages * OUTAGE_STRIKES, STRIKES) || 1;
    if (outages > 0 || delayMs >= this.#slowMs) this.#slow.strike(this.#tick, strikes);
    if (outages > 0 || delayMs >= VERY_SLOW_MS) this.#verySlow.strike(this.#tick, strikes);
  }
}

/** Counts a component's recent strikes, and determines how long it stays downgraded. */
class StrikeCounter {
  /** The component is downgraded until this tick. */
  untilTick = 0;
  /** How long the component's problem had lasted at its latest strike. */
  lastedTicks = 0;
  #sinceTick = 0;
  #strikes: readonly number[] = [];

  strike(tick: number, count: number): void {
    const strikes = [...this.#strikes.filter((at) => tick - at < WINDOW_TICKS), ...Array<number>(count).fill(tick)];
    this.#strikes = strikes;
    // Whether the component is already downgraded.
    const isRaised = tick <= this.untilTick;
    if (strikes.length < (isRaised ? STRIKES - 1 : STRIKES)) return;
    // A relapse continues the earlier problem. A flapping link has no strikes while it fails to reconnect.
    if (this.untilTick === 0 || tick - this.untilTick >= WINDOW_TICKS) this.#sinceTick = tick;
    this.lastedTicks = tick - this.#sinceTick;
    // The downgrade lasts three times the gap between strikes: a flapping component with a strike every 4 ticks must
    // stay healthy for 12 ticks. The second longest gap is used, because one stray strike does not indicate flapping.
    // If this strike is an outage, the longest gap is used.
    const gaps = strikes.map((at, index) => at - (strikes[index - 1] ?? at)).sort((one, other) => other - one);
    const gap = gaps[count >= OUTAGE_STRIKES ? 0 : 1] ?? 0;
    this.untilTick = Math.max(this.untilTick, tick + Math.max(STABLE_TICKS, 3 * gap));
  }
}
