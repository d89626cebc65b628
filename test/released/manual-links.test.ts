// Users keep what a release wrote or shipped: cluster files, alert rules, manifests. The pages that those name must stay.
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

/** What names a page, the page, and the heading that a reader looks for there. */
const LINKS: readonly [origin: string, page: string, heading: RegExp][] = [
  ['the cluster file of `meridian init`', 'docs/reference/settings.md', /^# Settings$/m],
  ['the rules for Prometheus', 'docs/operations/alerts.md', /^# Alerts/m],
  ['the files of Compose', 'docs/operations/docker.md', /^# Docker/m],
  ['the manifests for Kubernetes', 'docs/operations/kubernetes.md', /^#+ .*changing the cluster file/im],
  ["the README of the client's package", 'docs/guide/client.md', /^# .*TypeScript/m],
  ['the advice of `meridian doctor` on databases', 'docs/operations/scaling-a-region.md', /^#+ Citus$/m],
  ['the errors of deploy/patroni', 'docs/operations/scaling-a-region.md', /^#+ etcd API$/m],
];

it.each(LINKS)('the link in %s still leads to %s', (_origin, page, heading) => {
  expect(readFileSync(new URL(`../../${page}`, import.meta.url), 'utf8')).toMatch(heading);
});
