// Rate limits, quotas, alerts and the garbage collection throttle exchange reports with their counterparts on the
// peers. This file attaches those reports to outgoing pings, and delivers the reports of incoming pings.

import {
  announcedAlerts,
  announcedThrottle,
  EXTRA,
  type Extras,
  readExtraField,
  reportedNamespaces,
  reportedUsage,
} from '@meridian/core/protocol/extra-fields';
import type { Ping } from '@meridian/core/protocol/messages';
import type { Peer } from '../cluster/peer.ts';
import type { Gc } from '../gc/gc.ts';
import type { NodeContext } from '../store/context.ts';

export type Reporters = Pick<NodeContext, 'alertGossip' | 'quotas' | 'requestLimits'>;

/** Collects the reports for one tick. Clients' rate limit usage is sent only to the nodes of this region. */
export function collectReports(
  { requestLimits, quotas, alertGossip }: Reporters,
  throttle: Gc['throttle'],
): { readonly toAll: Extras; readonly toRegion: Extras } {
  const usage = requestLimits?.takeUsageReport();
  const namespaces = quotas.report();
  const alerts = alertGossip?.announce();
  const throttleReport = throttle.report();
  const toAll: Extras = [
    ...(throttleReport ? [[EXTRA.throttle, throttleReport] as const] : []),
    ...(namespaces.length === 0 ? [] : [[EXTRA.namespaceBytes, namespaces] as const]),
    ...(alerts ? [[EXTRA.alerts, alerts] as const] : []),
  ];
  return { toAll, toRegion: usage ? [...toAll, [EXTRA.usage, usage]] : toAll };
}

export function deliverReports(
  { requestLimits, quotas, alertGossip }: Reporters,
  throttle: Gc['throttle'],
  { node }: Peer,
  ping: Ping,
): void {
  const usage = requestLimits && readExtraField(ping, EXTRA.usage, reportedUsage);
  if (usage) requestLimits.onReport(usage);
  const namespaces = readExtraField(ping, EXTRA.namespaceBytes, reportedNamespaces);
  if (namespaces) quotas.onReport(node, namespaces);
  const alerts = alertGossip && readExtraField(ping, EXTRA.alerts, announcedAlerts);
  if (alerts) alertGossip.onAnnounced(node, alerts);
  const throttleReport = readExtraField(ping, EXTRA.throttle, announcedThrottle);
  if (throttleReport) throttle.onReport(node, throttleReport);
}
