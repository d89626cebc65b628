import { type Alert, alertIdOf } from './alert.ts';

/** The last notification sent to the receivers about an alert. Times are by the cluster clock. */
export interface SentAlert extends Alert {
  /** When the notification was sent. */
  readonly atMs: number;
  /** Whether the notification said that the alert is resolved. */
  readonly isResolved: boolean;
  /** When any node last saw the alert. This node may be unable to reach the node that sees it. */
  readonly seenAtMs: number;
}

/** How long a resolved alert is kept: long enough for all nodes to learn of the resolution. */
const RESOLVED_KEPT_MS = 600_000;

/**
 * Tracks the notifications that any node has sent to the alert receivers, such as a webhook. One node sends at a time,
 * and a node that takes over must repeat nothing. The last notification about an alert wins.
 */
export class SentAlerts {
  #lastById: ReadonlyMap<string, SentAlert> = new Map();

  /** Merges notifications, sent by this node or another, and drops alerts that were resolved long ago. */
  merge(sent: readonly SentAlert[], wallMs: number): void {
    const lastById = new Map(this.#lastById);
    for (const notification of sent) {
      const knownNotification = lastById.get(alertIdOf(notification)) ?? notification;
      const latest = knownNotification.atMs < notification.atMs ? notification : knownNotification;
      lastById.set(alertIdOf(notification), {
        ...latest,
        seenAtMs: Math.max(knownNotification.seenAtMs, notification.seenAtMs),
      });
    }
    this.#lastById = new Map(
      [...lastById].filter(([, { isResolved, atMs }]) => !isResolved || wallMs - atMs < RESOLVED_KEPT_MS),
    );
  }

  /**
   * Records that a receiver got these messages. They count as the latest even if the clock moved
   * backward, so that nothing is resent repeatedly.
   */
  recordSent(alerts: readonly Alert[], isResolved: boolean, wallMs: number): void {
    const timeOf = (alert: Alert): number => Math.max(wallMs, (this.#lastById.get(alertIdOf(alert))?.atMs ?? 0) + 1);
    this.merge(
      alerts.map((alert) => ({ ...alert, atMs: timeOf(alert), isResolved, seenAtMs: wallMs })),
      wallMs,
    );
  }

  /** Records that these alerts are currently active. */
  markActive(active: readonly Alert[], wallMs: number): void {
    const ids = new Set(active.map(alertIdOf));
    const stillActive = this.all.filter((sent) => ids.has(alertIdOf(sent)));
    this.merge(
      stillActive.map((sent) => ({ ...sent, seenAtMs: wallMs })),
      wallMs,
    );
  }

  get all(): readonly SentAlert[] {
    return [...this.#lastById.values()];
  }

  /** Whether the receivers consider the alert active. */
  isNotifiedAsFiring(alert: Alert): boolean {
    return this.#lastById.get(alertIdOf(alert))?.isResolved === false;
  }
}
