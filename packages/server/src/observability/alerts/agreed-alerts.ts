import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { type Alert, alertIdOf, findAlertRule } from './alert.ts';

/** The alert state that one node has reported. */
export interface AlertReport {
  readonly alerts: readonly Alert[];
  /** Whether the node cannot reach the alert receivers. */
  readonly cannotReachReceivers: boolean;
}

/**
 * Combines the nodes' alert reports into the cluster's alerts: those that enough nodes report. An alert's rule
 * (`mustBeSeenBy`) requires all live nodes, all live nodes of some region, or by default any one node. `reports` has
 * each node's latest report, even if the node is down. `live` has the region of each live node.
 */
export function agreedAlerts(
  reports: ReadonlyMap<NodeName, AlertReport>,
  live: ReadonlyMap<NodeName, RegionName>,
): readonly Alert[] {
  const sightingsByAlert = Map.groupBy(
    [...reports].flatMap(([node, { alerts }]) => alerts.map((alert) => ({ node, alert }))),
    ({ alert }) => alertIdOf(alert),
  );
  return [...sightingsByAlert.values()].flatMap((sightings) => {
    const [{ alert }] = sightings as [(typeof sightings)[number]];
    const rule = findAlertRule(alert);
    if (!rule) return [];
    const nodes = new Set(sightings.map((sighting) => sighting.node));
    // The groups of nodes that could agree. `undefined` stands for the whole cluster.
    const regions = rule.mustBeSeenBy === 'region' ? [...new Set(live.values())] : [undefined];
    const isAgreed = (region: RegionName | undefined): boolean =>
      [...live].every(([node, nodeRegion]) => nodes.has(node) || (region !== undefined && nodeRegion !== region));
    if (rule.mustBeSeenBy !== undefined && !regions.some(isAgreed)) return [];
    return [{ ...alert, sinceMs: Math.min(...sightings.map((sighting) => sighting.alert.sinceMs)) }];
  });
}
