import { type Alert, idOf } from './alert.ts';

/** The last notification sent to the receivers about an alert. Times are by the cluster clock. */
export interface SentAlert extends Alert {
  /** When the notification was sent. */
  readonly atMs: number;
  readonly isOver: boolean;
  /** When any node last saw the alert. This node may be unable to reach the node that sees it. */
  readonly seenAtMs: number;
}

/** How long a resolved alert is kept: long enough for all nodes to learn of the resolution. */
const OVER_KEPT_MS = 600_000;

/**
 * Tracks what any node has sent to the receivers, so that a node that takes over as sender repeats
 * nothing. The last message about an alert wins.
 */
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

  /**
   * Records that a receiver got these messages. They count as the latest even if the clock moved
   * backward, so that nothing is resent repeatedly.
   */
  recordSent(alerts: readonly Alert[], isOver: boolean, wallMs: number): void {
    const timeOf = (alert: Alert): number => Math.max(wallMs, (this.#last.get(idOf(alert))?.atMs ?? 0) + 1);
    this.learn(
      alerts.map((alert) => ({ ...alert, atMs: timeOf(alert), isOver, seenAtMs: wallMs })),
      wallMs,
    );
  }

  /** Records that these alerts are currently active. */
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

  /** Whether the receivers consider the alert active. */
  isKnown(alert: Alert): boolean {
    return this.#last.get(idOf(alert))?.isOver === false;
  }
}
