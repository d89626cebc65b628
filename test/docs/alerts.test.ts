import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ERRORS } from '@meridian/core/base/errors';
import { ALERT_RULES } from '@meridian/server/observability/alerts/alert-rules';
import { CLUSTER_ERROR_CODES } from '@meridian/server/observability/operation-times';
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
/** Prometheus knows how old the backup is, and which nodes do not respond to it. */
const OWN_WORDS = ['MeridianNotMonitored'];

function sectionsOf(page: string) {
  const [introduction = '', ...rest] = readFileSync(join(ROOT, 'docs/operations', page), 'utf8').split(/^## /m);
  const sections = rest.map((text) => {
    const [heading = ''] = text.split('\n', 1);
    return { heading, anchor: heading.toLowerCase().replaceAll(' ', '-'), text };
  });
  return { introduction, sections };
}

const { introduction: symptoms, sections: runbooks } = sectionsOf('runbooks.md');
const explained = sectionsOf('alerts.md').sections.flatMap(({ heading, text }) =>
  [...text.matchAll(/^\| \[(\w+)\].*/gm)].map(([row, name]) => ({ name, row, isUrgent: heading === 'Urgent alerts' })),
);

describe.each(runbooks)('the runbook $heading', ({ anchor }) => {
  it('is in the table of symptoms', () => {
    expect(symptoms).toContain(`](#${anchor})`);
  });
});

describe('the alerts', () => {
  it('have a row each, in the table of their severity', () => {
    expect(explained.map(({ name, isUrgent }) => [name, isUrgent])).toEqual(
      alerts.map(({ alert, labels }) => [alert, labels.severity === 'page']),
    );
  });

  it('link to a runbook each', () => {
    const without = explained.filter(
      ({ row }) => !runbooks.some(({ anchor }) => row.includes(`](runbooks.md#${anchor})`)),
    );
    expect(without.map(({ name }) => name)).toEqual([]);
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
    expect([...CLUSTER_ERROR_CODES, ...uncounted].sort()).toEqual(own.map(([code]) => code).sort());
    const [requestsFail] = alerts;
    expect(requestsFail.expr).toContain(`"${[...CLUSTER_ERROR_CODES].join('|')}"`);
  });
});
