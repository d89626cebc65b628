// Rate limits, quotas, alerts and the garbage collection throttle exchange reports with their counterparts on the
// peers. This file attaches those reports to outgoing pings, and delivers the reports of incoming pings.

import type { PingReports } from '@meridian/core/protocol/ping';
import type { Peer } from '../cluster/peer.ts';
import type { Gc } from '../gc/gc.ts';
import type { NodeContext } from '../store/context.ts';

export type Reporters = Pick<NodeContext, 'alertGossip' | 'quotas' | 'requestLimits'>;

/** Collects the reports for one tick. Clients' rate limit usage is sent only to the nodes of this region. */
export function collectReports(
  { requestLimits, quotas, alertGossip }: Reporters,
  throttle: Gc['throttle'],
): { readonly toAll: PingReports; readonly toRegion: PingReports } {
  const usage = requestLimits?.takeUsageReport();
  const toAll = { namespaceBytes: quotas.report(), alerts: alertGossip?.announce(), throttle: throttle.report() };
  return { toAll, toRegion: { ...toAll, usage } };
}

export function deliverReports(
  { requestLimits, quotas, alertGossip }: Reporters,
  throttle: Gc['throttle'],
  { node }: Peer,
  ping: PingReports,
): void {
  if (ping.usage) requestLimits?.onReport(ping.usage);
  if (ping.namespaceBytes) quotas.onReport(node, ping.namespaceBytes);
  if (ping.alerts) alertGossip?.onAnnounced(node, ping.alerts);
  if (ping.throttle) throttle.onReport(node, ping.throttle);
}
