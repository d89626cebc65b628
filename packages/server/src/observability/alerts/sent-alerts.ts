import { type Alert, idOf } from './alert.ts';

/** What receivers were told last of an alert. Times are by the cluster's clock. */
export interface SentAlert extends Alert {
  /** When they were told. */
  readonly atMs: number;
  readonly isOver: boolean;
  /** When any node last saw it. This node may not reach the one that sees it. */
  readonly seenAtMs: number;
}

/** Long enough for all nodes to hear of it. */
const OVER_KEPT_MS = 600_000;

/** What any node has told the receivers. The last message about an alert counts. So a node that takes over repeats nothing. */
export class SentAlerts {
  #last: ReadonlyMap<string, SentAlert> = new Map();

  learn(sent: readonly SentAlert[], wallMs: number): void {
    const last = new Map(this.#last);
    for (const one of sent) {
      const known = last.get(idOf(one)) ?? one;
      const latest = known.atMs < one.atMs ? one : known;
      last.set(idOf(one), { ...latest, seenAtMs: Math.max(known.seenAtMs, one.seenAtMs) });
    }
    this.#last = new Map([...last].filter(([, { isOver, atMs }]) => !isOver || wallMs - atMs < OVER_KEPT_MS));
  }

  /** A receiver has these messages now. They count as the latest even if the clock went back: nothing may be sent again and again. */
  recordSent(alerts: readonly Alert[], isOver: boolean, wallMs: number): void {
    const timeOf = (alert: Alert): number => Math.max(wallMs, (this.#last.get(idOf(alert))?.atMs ?? 0) + 1);
    this.learn(
      alerts.map((alert) => ({ ...alert, atMs: timeOf(alert), isOver, seenAtMs: wallMs })),
      wallMs,
    );
  }

  /** These alerts are active now. */
  markActive(active: readonly Alert[], wallMs: number): void {
    const ids = new Set(active.map(idOf));
    const seen = this.all.filter((sent) => ids.has(idOf(sent)));
    this.learn(
      seen.map((sent) => ({ ...sent, seenAtMs: wallMs })),
      wallMs,
    );
  }

  get all(): readonly SentAlert[] {
    return [...this.#last.values()];
  }

  /** Whether the receivers take the alert for active. */
  isKnown(alert: Alert): boolean {
    return this.#last.get(idOf(alert))?.isOver === false;
  }
}
