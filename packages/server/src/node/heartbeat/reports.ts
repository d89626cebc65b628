// Rate limits, quotas, alerts and the garbage collection throttle exchange reports with their counterparts on the
// peers. This file attaches those reports to outgoing pings, and delivers the reports of incoming pings.

import {
  announcedAlerts,
  announcedThrottle,
  EXTRA,
  type Extras,
  extraOf,
  reportedNamespaces,
  reportedUsage,
} from '@meridian/core/protocol/extra-fields';
import type { Ping } from '@meridian/core/protocol/messages';
import type { Peer } from '../cluster/peer.ts';
import type { Gc } from '../gc/gc.ts';
import type { NodeContext } from '../store/context.ts';

export type Reporters = Pick<NodeContext, 'alertNews' | 'quotas' | 'requestLimits'>;

/** Collects the reports for one tick. Clients' rate limit usage is sent only to the nodes of this region. */
export function collectReports(
  { requestLimits, quotas, alertNews }: Reporters,
  throttle: Gc['throttle'],
): { readonly toAll: Extras; readonly toRegion: Extras } {
  const usage = requestLimits?.report();
  const namespaces = quotas.report();
  const alerts = alertNews?.announce();
  const throttleReport = throttle.report();
  const toAll: Extras = [
    ...(throttleReport ? [[EXTRA.throttle, throttleReport] as const] : []),
    ...(namespaces.length === 0 ? [] : [[EXTRA.namespaceBytes, namespaces] as const]),
    ...(alerts ? [[EXTRA.alerts, alerts] as const] : []),
  ];
  return { toAll, toRegion: usage ? [...toAll, [EXTRA.usage, usage]] : toAll };
}

export function deliverReports(
  { requestLimits, quotas, alertNews }: Reporters,
  throttle: Gc['throttle'],
  { node }: Peer,
  ping: Ping,
): void {
  const usage = requestLimits && extraOf(ping, EXTRA.usage, reportedUsage);
  if (usage) requestLimits.onReport(usage);
  const namespaces = extraOf(ping, EXTRA.namespaceBytes, reportedNamespaces);
  if (namespaces) quotas.onReport(node, namespaces);
  const alerts = alertNews && extraOf(ping, EXTRA.alerts, announcedAlerts);
  if (alerts) alertNews.onAnnounced(node, alerts);
  const throttleReport = extraOf(ping, EXTRA.throttle, announcedThrottle);
  if (throttleReport) throttle.onReport(node, throttleReport);
}
