import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ERRORS } from '@meridian/core/base/errors';
import { ALERT_RULES } from '@meridian/server/observability/alerts/alert-rules';
import { COUNTED_FROM_START } from '@meridian/server/observability/operation-times';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';

const ROOT = join(import.meta.dirname, '../..');
const RULES = join(ROOT, 'deploy/monitoring/rules.yaml');

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly for?: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly summary: string };
}

const alerts = parse(readFileSync(RULES, 'utf8')).groups[0].rules as readonly [Rule, ...Rule[]];
const MS = { m: 60_000, h: 3_600_000 };
/** Prometheus knows how old the backup is, and who does not answer it. */
const OWN_WORDS = ['MeridianNotMonitored'];

describe('the alerts', () => {
  it('have a section each that says what to do', () => {
    const page = readFileSync(join(ROOT, 'docs/operations/alerts.md'), 'utf8');
    expect([...page.matchAll(/^## (\w+)$/gm)].map(([, name]) => name)).toEqual(alerts.map(({ alert }) => alert));
  });

  it('are the same without Prometheus', () => {
    const own = ALERT_RULES.map(({ name, severity, forMs, label, summary }) => ({
      name,
      severity,
      forMs,
      summary: OWN_WORDS.includes(name) ? '' : summary.replace('{}', `{{ $labels.${label} }}`),
    }));
    const forPrometheus = alerts.map(({ alert, labels, for: time = '0m', annotations: { summary } }) => ({
      name: alert,
      severity: labels.severity,
      forMs: Number.parseInt(time, 10) * MS[time.slice(-1) as keyof typeof MS],
      summary: OWN_WORDS.includes(alert) ? '' : summary,
    }));
    expect(own).toEqual(forPrometheus);
  });

  it('count every error that is the fault of the cluster', () => {
    const own = Object.entries(ERRORS).filter(([, { status }]) => status >= 500);
    // A client gets `TOO_STALE` from a healthy cluster too, if its bound is short enough.
    const uncounted = ['NOT_BUILT', 'SHUTTING_DOWN', 'QUOTA_EXCEEDED', 'TOO_STALE'];
    expect([...COUNTED_FROM_START, ...uncounted].sort()).toEqual(own.map(([code]) => code).sort());
    const [requestsFail] = alerts;
    expect(requestsFail.expr).toContain(`"${[...COUNTED_FROM_START].join('|')}"`);
  });
});
