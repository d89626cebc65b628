import { ALERT_RULES, type AlertRule } from './alert-rules.ts';

/** An active alert. Several nodes may see the same alert. */
export interface Alert {
  /** The name of the alert's rule. */
  readonly name: string;
  /** What the alert concerns, such as a node. */
  readonly subject: string;
  /** When the alert started, by the cluster clock. */
  readonly sinceMs: number;
}

/** An alert's id, which is the same on all nodes. */
export function alertIdOf({ name, subject }: Pick<Alert, 'name' | 'subject'>): string {
  return `${name} ${subject}`;
}

const BY_NAME = new Map(ALERT_RULES.map((rule) => [rule.name, rule]));

/** `undefined` for an alert that exists only in later releases. */
export function findAlertRule({ name }: Pick<Alert, 'name'>): AlertRule | undefined {
  return BY_NAME.get(name);
}
