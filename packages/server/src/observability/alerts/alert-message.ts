import type { Hashes } from '../../ports/hash.ts';
import { type Alert, alertIdOf, findAlertRule } from './alert.ts';

export interface AlertChanges {
  /** Newly firing. */
  readonly newlyFiring: readonly Alert[];
  /** Newly resolved. */
  readonly newlyResolved: readonly Alert[];
  /** Still active, and already known to the receiver. */
  readonly stillFiring: readonly Alert[];
}

type Pairs = Readonly<Record<string, string>>;

const ALERTS_SHOWN_MAX = 100;
/** Alertmanager's end time for an alert that has not ended. */
const NOT_ENDED = '0001-01-01T00:00:00Z';

/**
 * Builds the message for a receiver: the fields of an Alertmanager webhook (version 4), and a `text` for chat tools. As
 * in Alertmanager, the message has all active alerts, so that a receiver can group them into one incident.
 */
export function alertMessage(
  cluster: string,
  { newlyFiring, newlyResolved, stillFiring }: AlertChanges,
  wallMs: number,
  hashes: Hashes,
) {
  const active = [...newlyFiring, ...stillFiring];
  const all = [...newlyFiring, ...newlyResolved, ...stillFiring];
  const alerts = all.slice(0, ALERTS_SHOWN_MAX).map((alert) => {
    const isResolved = newlyResolved.includes(alert);
    return {
      status: isResolved ? 'resolved' : 'firing',
      labels: labelsOf(alert, cluster),
      annotations: { summary: summaryOf(alert) },
      startsAt: new Date(alert.sinceMs).toISOString(),
      endsAt: isResolved ? new Date(wallMs).toISOString() : NOT_ENDED,
      generatorURL: '',
      fingerprint: hashes.text(alertIdOf(alert)).toString(16).padStart(16, '0'),
    };
  });
  return {
    version: '4',
    groupKey: `{}:{cluster="${cluster}"}`,
    truncatedAlerts: Math.max(0, all.length - ALERTS_SHOWN_MAX),
    status: active.length > 0 ? 'firing' : 'resolved',
    receiver: 'meridian',
    groupLabels: { cluster },
    commonLabels: commonPairs(alerts.map(({ labels }) => labels)),
    commonAnnotations: commonPairs(alerts.map(({ annotations }) => annotations)),
    externalURL: '',
    alerts,
    text: [
      ...newlyFiring.map((alert) => `${cluster}: ${summaryOf(alert)}`),
      ...newlyResolved.map((alert) => `${cluster}: over: ${summaryOf(alert)}`),
      ...stillFiring.map((alert) => `${cluster}: still: ${summaryOf(alert)}`),
    ]
      .slice(0, ALERTS_SHOWN_MAX)
      .join('\n'),
  };
}

/** The pairs common to all alerts of a message, including resolved alerts. */
function commonPairs([first = {}, ...others]: readonly Pairs[]): Pairs {
  return Object.fromEntries(Object.entries(first).filter(([name, text]) => others.every((one) => one[name] === text)));
}

function labelsOf(alert: Alert, cluster: string): Pairs {
  const { label = 'subject', severity = 'ticket' } = findAlertRule(alert) ?? {};
  return { alertname: alert.name, cluster, severity, [label]: alert.subject };
}

function summaryOf(alert: Alert): string {
  return findAlertRule(alert)?.summary.replace('{}', () => alert.subject) ?? alertIdOf(alert);
}
