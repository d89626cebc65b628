import { type Alert, alertIdOf } from './alert.ts';
import { ALERT_RULES } from './alert-rules.ts';
import type { ObservedMetrics } from './metric-samples.ts';

/** An alert whose condition has held since the monotonic time `fromMs`. It fires after its rule's `forMs`. */
interface Pending {
  readonly alert: Alert;
  readonly fromMs: number;
}

/** Evaluates the alert rules against this node's own metrics. */
export class OwnAlerts {
  #pending: ReadonlyMap<string, Pending> = new Map();

  /**
   * Returns the firing alerts. `wasNotified` says whether the alert webhook was already told that an alert is firing.
   * A restarted node then reports the alert immediately, and not after `forMs`.
   */
  evaluate(now: ObservedMetrics, nowMs: number, wasNotified: (alert: Alert) => boolean): readonly Alert[] {
    const matches = ALERT_RULES.flatMap((rule) =>
      rule.findSubjects(now).map((subject) => {
        const alert = { name: rule.name, subject, sinceMs: now.wallMs };
        return { rule, pending: this.#pending.get(alertIdOf(alert)) ?? { alert, fromMs: nowMs } };
      }),
    );
    this.#pending = new Map(matches.map(({ pending }) => [alertIdOf(pending.alert), pending]));
    return matches
      .filter(({ rule, pending }) => nowMs - pending.fromMs >= rule.forMs || wasNotified(pending.alert))
      .map(({ pending }) => pending.alert);
  }
}
