import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { createReceiverCaller } from '../adapters/alerts/call-receiver.ts';
import { xxh3Hashes } from '../adapters/system/xxh3-hashes.ts';
import type { ClusterFile } from '../config/cluster-file.ts';
import { ClusterAlerts } from '../observability/alerts/cluster-alerts.ts';
import type { Clock } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';

/** Builds the node's alerting. `undefined` if the cluster file names no alert receiver. */
export function openAlerts(
  { cluster, alerts: { webhook, heartbeat } }: ClusterFile,
  self: { readonly node: NodeName; readonly region: RegionName },
  system: { readonly clock: Clock; readonly log: Log },
): ClusterAlerts | undefined {
  if (webhook === undefined && heartbeat === undefined) return undefined;
  return new ClusterAlerts({
    ...self,
    ...system,
    cluster,
    hashes: xxh3Hashes,
    webhook: webhook === undefined ? undefined : createReceiverCaller(webhook),
    heartbeat: heartbeat === undefined ? undefined : createReceiverCaller(heartbeat),
  });
}
