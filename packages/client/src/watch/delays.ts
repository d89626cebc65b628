import type { SentEvent } from './sent-events.ts';

/** The clocks of two machines run at the same speed to within this factor. */
const DRIFT = 1.001;

/** What `ready` and `progress` say about the node. Nodes of release 0.4.0 send only `stalenessMs`. */
export interface Freshness {
  readonly stalenessMs: number | null;
  readonly elapsedMs?: number;
  readonly reach?: number;
}

/** Adds to `stalenessMs` how long an event was on its way, behind a backlog or a slow reader. Each connection needs one of its own. */
export class Delays {
  /** When the last event was sent at the latest, by this machine's clock. */
  #sentAtMs = performance.now();
  #elapsedMs = 0;

  corrected(event: SentEvent): readonly [SentEvent, Freshness | undefined] {
    if (event.type !== 'ready' && event.type !== 'progress') return [event, undefined];
    const { elapsedMs, ...said } = JSON.parse(event.data) as Freshness;
    if (elapsedMs === undefined) return [event, said];
    const nowMs = performance.now();
    this.#sentAtMs = Math.min(nowMs, this.#sentAtMs + DRIFT * (elapsedMs - this.#elapsedMs));
    this.#elapsedMs = elapsedMs;
    const stalenessMs = said.stalenessMs === null ? null : said.stalenessMs + Math.round(nowMs - this.#sentAtMs);
    return [{ ...event, data: JSON.stringify({ ...said, stalenessMs }) }, said];
  }
}
