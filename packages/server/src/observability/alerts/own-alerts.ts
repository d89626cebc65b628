import { type Alert, idOf } from './alert.ts';
import { ALERT_RULES } from './alert-rules.ts';
import type { ObservedMetrics } from './metric-samples.ts';

interface Pending {
  readonly alert: Alert;
  readonly fromMs: number;
}

/** The alerts that one node sees in its own figures. */
export class OwnAlerts {
  #pending: ReadonlyMap<string, Pending> = new Map();

  /** `isKnown`: whether a receiver knows of the alert. A node that was started again then reports it at once, and not after `forMs`. */
  evaluate(now: ObservedMetrics, nowMs: number, isKnown: (alert: Alert) => boolean): readonly Alert[] {
    const found = ALERT_RULES.flatMap((rule) =>
      rule.find(now).map((subject) => {
        const alert = { name: rule.name, subject, sinceMs: now.wallMs };
        return { rule, pending: this.#pending.get(idOf(alert)) ?? { alert, fromMs: nowMs } };
      }),
    );
    this.#pending = new Map(found.map(({ pending }) => [idOf(pending.alert), pending]));
    return found
      .filter(({ rule, pending }) => nowMs - pending.fromMs >= rule.forMs || isKnown(pending.alert))
      .map(({ pending }) => pending.alert);
  }
}
