// Measures how late a watch's events arrive, so that the staleness that the application sees includes that delay.
// A node reports its staleness in two events: `ready`, when the watch has caught up, and the periodic `progress`.

import type { SentEvent } from './sent-events.ts';

/** The assumed bound on clock drift: the clocks of two machines run at the same rate to within this factor. */
const CLOCK_DRIFT_FACTOR = 1.001;
/** If the wall clock gains more than this on the monotonic one between two events, the machine may have slept. */
const JUMP_MS_MAX = 100;

/** The node's freshness, as reported by `ready` and `progress` events. */
export interface Freshness {
  /** How far the node may lag behind writes to the watched keys. `null` if unknown. */
  readonly stalenessMs: number | null;
  /** The fraction of the replicas that the node can contact. */
  readonly reach?: number;
}

interface SentFreshness extends Freshness {
  /** The time from the connection's first event until this one was sent, by the node's clock. */
  readonly elapsedMs: number;
}

/**
 * Adds to an event's `stalenessMs` the time that it spent in transit, delayed by a backlog, a slow
 * reader or a sleeping machine. If a watch's node reports a staleness of 50 ms, and the event is read 2 s after it was
 * sent, the application sees 2,050 ms. Each connection needs its own instance.
 */
export class Delays {
  /** An upper bound on when the last event was sent, by this machine's clock. */
  #sentAtMs = performance.now();
  /** The `elapsedMs` of the last event. */
  #lastElapsedMs = 0;
  /** The wall clock minus the monotonic clock. It grows while the machine sleeps, which stops the monotonic clock. */
  #wallAheadMs = Date.now() - performance.now();
  /**
   * Set after a wall clock jump. The clock may merely have been set forward, and all later events would
   * then seem late, so a new connection is needed.
   */
  mayHaveSlept = false;

  /** Returns the event with its corrected `stalenessMs`, and the freshness that the node reported, if any. */
  corrected(event: SentEvent): readonly [SentEvent, Freshness | undefined] {
    if (event.type !== 'ready' && event.type !== 'progress') return [event, undefined];
    const { elapsedMs, ...reportedFreshness } = JSON.parse(event.data) as SentFreshness;
    const nowMs = performance.now();
    // The event was sent no later than now, and no later than the previous event plus the node's time between the two.
    this.#sentAtMs = Math.min(
      nowMs,
      this.#sentAtMs - this.#measureSleepMs(nowMs) + CLOCK_DRIFT_FACTOR * (elapsedMs - this.#lastElapsedMs),
    );
    this.#lastElapsedMs = elapsedMs;
    const stalenessMs =
      reportedFreshness.stalenessMs === null
        ? null
        : reportedFreshness.stalenessMs + Math.round(nowMs - this.#sentAtMs);
    return [{ ...event, data: JSON.stringify({ ...reportedFreshness, stalenessMs }) }, reportedFreshness];
  }

  /** How long the machine may have slept since the last event, judging by the jump of the wall clock. */
  #measureSleepMs(nowMs: number): number {
    const jumpMs = Date.now() - nowMs - this.#wallAheadMs;
    this.#wallAheadMs += jumpMs;
    if (jumpMs <= JUMP_MS_MAX) return 0;
    this.mayHaveSlept = true;
    return jumpMs;
  }
}
