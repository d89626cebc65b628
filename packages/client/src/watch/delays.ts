import type { SentEvent } from './sent-events.ts';

/** The clocks of two machines run at the same speed to within this factor. */
const DRIFT = 1.001;
/** If the wall clock gains more than this on the monotonic one between two events, the machine may have slept. */
const JUMP_MS_MAX = 100;

/** What `ready` and `progress` say about the node. Nodes of release 0.4.0 send only `stalenessMs`. */
export interface Freshness {
  readonly stalenessMs: number | null;
  readonly elapsedMs?: number;
  readonly reach?: number;
}

/** Adds to `stalenessMs` how long an event was on its way, behind a backlog, a slow reader or a sleep. Each connection needs one of its own. */
export class Delays {
  /** When the last event was sent at the latest, by this machine's clock. */
  #sentAtMs = performance.now();
  #elapsedMs = 0;
  #wallAheadMs = Date.now() - performance.now();
  /** The wall clock may only have been set ahead. All later events would then seem late, so a new connection is needed. */
  mayHaveSlept = false;

  corrected(event: SentEvent): readonly [SentEvent, Freshness | undefined] {
    if (event.type !== 'ready' && event.type !== 'progress') return [event, undefined];
    const { elapsedMs, ...reported } = JSON.parse(event.data) as Freshness;
    if (elapsedMs === undefined) return [event, reported];
    const nowMs = performance.now();
    this.#sentAtMs = Math.min(nowMs, this.#sentAtMs - this.#sleptMs(nowMs) + DRIFT * (elapsedMs - this.#elapsedMs));
    this.#elapsedMs = elapsedMs;
    const stalenessMs =
      reported.stalenessMs === null ? null : reported.stalenessMs + Math.round(nowMs - this.#sentAtMs);
    return [{ ...event, data: JSON.stringify({ ...reported, stalenessMs }) }, reported];
  }

  #sleptMs(nowMs: number): number {
    const jumpMs = Date.now() - nowMs - this.#wallAheadMs;
    this.#wallAheadMs += jumpMs;
    if (jumpMs <= JUMP_MS_MAX) return 0;
    this.mayHaveSlept = true;
    return jumpMs;
  }
}
